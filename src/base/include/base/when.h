/* when.h: points in time, and positions in the history, as people write them. Any thread. */
#pragma once

#include "base/base.h"

/* Examples for error messages. */
#define TIME_SYNTAX "a time such as 10m ago, 2026-11-30 or 2026-11-30 18:05"

/* Returns milliseconds since 1970 for
 * - a duration with a unit (units.h) and an optional "ago", counted back from now_ms; "now"
 * - YYYY-MM-DD, optionally followed by HH:MM, :SS and .mmm. That is local time unless it ends with
 *   Z, UTC or an offset such as +01:00.
 *
 * -EINVAL: anything else, or a day that the calendar lacks. -EDOM: a change of daylight saving time
 * repeats or skips this local time; *ret_ms is then the earlier reading. */
errint_t parse_time(const char *text, int64_t now_ms, int64_t *ret_ms);

enum when_kind { WHEN_POSITION, WHEN_TIME };
struct when {
        enum when_kind kind;
        uint64_t epoch, seq; /* WHEN_POSITION */
        int64_t sec;         /* WHEN_TIME, since 1970; an earlier time becomes 0 */
        uint32_t nsec;
        bool counted; /* it was given as a duration: */
        int64_t ago_ms;
};

/* Takes EPOCH.SEQUENCE, or what parse_time takes, to the nanosecond. "today" or "yesterday" can
 * stand for that date of the local calendar. Returns NULL, or why the text is refused. */
const char *when_parse(const char *text, int64_t now_sec, uint32_t now_nsec, struct when *ret);
/* For the beginning of a listing: a local time that has two readings means the earlier one. */
const char *when_parse_earliest(const char *text, int64_t now_sec, uint32_t now_nsec,
                                struct when *ret);
