/* report_metrics.h: the metrics that are also part of the status report.
 *
 * Called by report.c, from any thread. The caller owns the returned references. */
#pragma once

#include "base/metrics.h"
#include <jansson.h>

json_t *report_latency(const struct metrics *m);
json_t *report_errors(const struct metrics *m);
