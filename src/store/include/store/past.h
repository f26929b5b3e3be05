/* past.h: what a path was at a moment, or why this node does not know. Nothing else decides that.
 * Pure. */
#pragma once

#include "store/history.h"

/* The numbers are part of ctl/history_protocol.h. */
enum past_verdict {
        PAST_KNOWN = 0,
        /* The node was offline. The path was the same before and after that. */
        PAST_SAME_AROUND_GAP = 1,
        /* The path did not exist, unless as the temporary file of a save that has been pruned. */
        PAST_ABSENT_OR_TEMPORARY = 2,
        /* The others have no state. */
        PAST_BEFORE_HISTORY = 3,
        PAST_DISCARDED = 4, /* see struct history_fork */
        PAST_OFFLINE = 5,
        PAST_EXCLUDED = 6,
        PAST_PRUNED = 7, /* or forgotten, which leaves the same trace */
        PAST_DAMAGED = 8,
};

static inline bool past_has_state(enum past_verdict verdict) {
        return verdict < PAST_BEFORE_HISTORY;
}

struct past_moment {
        struct history_mark at;        /* the time is zero unless it was given as one */
        struct history_moment of_time; /* what that time means; else zeros */
        /* It means what this node had, whatever the cluster had at that position. */
        bool on_this_node;
};

/* What the history knows besides the versions of the path. */
struct past_context {
        const struct history_span *span;
        const struct history_fork *forks;
        size_t n_forks;
        const char *exclude;      /* the patterns in force */
        struct history_mark lost; /* see history_view_lost */
        /* These are zeros unless the path was asked for by its name: */
        struct history_mark merged;       /* a floor of the path that another row has */
        struct position neighbors_pruned; /* see history_view_neighbors_pruned */
        bool is_scratch, is_absent;       /* at present */
};

struct past_answer {
        enum past_verdict verdict;
        /* With a state: the version whose `was` it is. nullptr: it is the present one. */
        const struct history_version *next;
};

/* `p` has all versions after the moment, and may have earlier ones. */
struct past_answer past_of(const struct history_path *p, const struct past_moment *m,
                           const struct past_context *c);

/* The parts of that answer that hold for all paths. */
enum past_verdict past_of_any_path(const struct past_moment *m, const struct past_context *c);
/* The gap in which the moment lies because the node was offline; else nullptr. */
const struct history_gap *past_offline_gap(const struct history_span *span, struct history_mark at);
/* Whether a floor has taken versions after the moment. */
bool past_is_below(struct history_mark floor, const struct past_moment *m);
