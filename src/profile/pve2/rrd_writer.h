/* rrd_writer.h: writes metrics to RRD files, through rrdcached if it runs. A thread of its own does
 * the work, so that a slow disk holds up neither clients nor corosync. */
#pragma once

#include "base/base.h"

struct rrd_writer;

struct rrd_writer *rrd_writer_new(void);
void rrd_writer_free(struct rrd_writer *w);
errint_t rrd_writer_start(struct rrd_writer *w);
/* Writes what is queued, for at most a second. Does not wait for an rrdcached that hangs. */
void rrd_writer_stop(struct rrd_writer *w);
/* Any thread; does not wait. Dropped unless the writer runs and has room in its queue. */
void rrd_writer_add(void *writer, const char *key, const char *value);
