/* history_skew.h (private to store): when the log says that another node's clock is wrong.
 *
 * An operation from the future proves it. One from the past may only have waited, for a quorum or
 * for this node. So a small lag is reported only when a later operation has the same one.
 *
 * The caller holds the history's lock. */
#pragma once

#include "base/base.h"

#define DURATION_TEXT 32
const char *skew_duration_text(int64_t ns, char buf[DURATION_TEXT]);

struct skew_reports;
struct skew_reports *skew_reports_new(void);
void skew_reports_free(struct skew_reports *r);

/* For each operation of another node that has just been ordered: its time, and this node's. */
void skew_reports_see(struct skew_reports *r, uint32_t node, int64_t written_ns, int64_t now_ns);
