/* timeline_private.h: what the files of the timeline share. All times are nanoseconds. */
#pragma once

#include "store/timeline.h"

#include <glib.h>

#define SECOND_NS INT64_C(1000000000)
/* An operation can be this much older than its arrival, and a WHEN this much ahead of the clock. */
#define SLACK_NS (5 * SECOND_NS)

/* These values are stored. */
enum era_kind {
        ERA_MEASURED = 0, /* this node stamped its operations as they were ordered */
        ERA_BORROWED = 1, /* they have their writers' times */
        ERA_UNTIMED = 2,  /* they were made at unknown times within it */
};

struct era {
        enum era_kind kind;
        struct position after; /* it has the operations from here to the next era's */
        int64_t begin, end;    /* by its own clock */
        int64_t correction;    /* the sum of the later steps of the clock in its boot */
        int64_t running;       /* timeline.running at its end */
        uint64_t boot;         /* timeline.boots at its time */
        uint64_t unconfirmed;  /* a bit per writer that has not been heard since; not stored */
};

struct skew {
        uint32_t node;
        struct position after;
        int64_t ahead;
};

struct timeline {
        GArray *eras, *skews;       /* oldest first */
        GArray *epochs;             /* likewise: struct position, where each began */
        GArray *forks;              /* likewise: struct history_fork */
        struct clock_reading last;  /* the last reading */
        uint64_t boots;             /* that were seen; 0: there was no reading yet */
        int64_t running;            /* uptime between readings, summed over all boots */
        int64_t latest;             /* the last stamp, adjusted for later steps; 0: none */
        uint64_t unconfirmed;       /* of all eras */
        int64_t doubt_until;        /* the uptime up to which an era of doubt_delay goes on, or 0 */
        int64_t replay_doubt_until; /* likewise during replay, as a stamp */
};

static inline struct era *era_at(const struct timeline *t, guint i) {
        return &g_array_index(t->eras, struct era, i);
}

static inline int64_t add_clamped(int64_t a, int64_t b) {
        int64_t sum = 0;

        return __builtin_add_overflow(a, b, &sum) ? (b < 0 ? -INT64_MAX : INT64_MAX)
                                                  : MAX_OF(sum, -INT64_MAX);
}

static inline int64_t time_plus(int64_t time, int64_t duration) {
        return MAX_OF(add_clamped(time, duration), INT64_C(0));
}

static inline int64_t seconds_ns(uint64_t seconds) {
        return (int64_t)MIN_OF(seconds, (uint64_t)(INT64_MAX / SECOND_NS)) * SECOND_NS;
}
