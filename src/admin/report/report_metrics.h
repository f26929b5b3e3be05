/* report_metrics.h: the metrics that are also part of the status report.
 *
 * Called by report.c, from any thread. The caller owns the returned references. */
#pragma once

#include "admin/report.h"
#include "base/metrics.h"
#include <jansson.h>

json_t *report_latency(const struct metrics *m);
json_t *report_errors(const struct metrics *m);

/* A database that is only read has not failed, unless its filesystem has forced that. */
static inline bool report_store_failed(const struct report_sources *src,
                                       const struct engine_status *s) {
        return s->store_failed && !(src->looks && src->options->read_only.number);
}
