/* moment.h: a WHEN of the commands: a position in the history, or a time. Any thread. */
#pragma once

#include "base/base.h"

enum when_kind { WHEN_POSITION, WHEN_TIME };
struct when {
        enum when_kind kind;
        uint64_t epoch, seq; /* WHEN_POSITION */
        int64_t sec;         /* WHEN_TIME, since 1970; an earlier time becomes 0 */
        uint32_t nsec;
};

/* Takes EPOCH.SEQUENCE, or what parse_time (when.h) takes, to the nanosecond. Returns NULL, or why
 * the text is refused. */
const char *when_parse(const char *text, int64_t now_sec, uint32_t now_nsec, struct when *ret);
