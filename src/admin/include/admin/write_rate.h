/* write_rate.h: the daily figures of the status report.
 *
 * They are means since the end of the start. A start can import a database, catch up and write a
 * checkpoint, and the filesystem follows with its own writes. So counting begins when the node
 * first has the cluster's tree, and begins anew a minute later.
 *
 * The daemon cannot tell what the filesystem adds to its bytes, which on ext4 is most of the cost.
 * So the report also has the bytes of the database's device, which include other programs'.
 *
 * Any thread may call, except where noted. Only write_rate_new touches the disk. */
#pragma once

#include "base/metrics.h"
#include "engine/engine.h"

#include <jansson.h>

struct write_rate;

/* Borrows `metrics`. Release the result with free(). */
struct write_rate *write_rate_new(const struct metrics *metrics, const char *database);
/* For the main thread. Returns the milliseconds until the next call, or -1. */
int write_rate_tick(struct write_rate *w, struct engine *engine);
void write_rate_report(struct write_rate *w, json_t *status); /* adds its keys */
