/* revert.h: a revert of the session's path, for `coterie revert` and `coterie undo`. */
#pragma once

#include "history/grouping.h"
#include "plan/review.h"

struct revert_request {
        const char *when; /* as session_when gives it */
        bool dry_run, partial;
        bool confirmed; /* it asks nothing */
        bool listed;    /* a dry run has printed the paths and the notes */
        bool remade;    /* it restores into a directory that was made again (remade.h) */
        /* For an undo. It leaves alone what that change does not concern, and fails if the rest has
         * changed since `seen`. */
        const struct user_change *only;
        const GPtrArray
                *parts;    /* if `only` stands for changes from the list (parts.h); else NULL */
        json_t *report;    /* further keys for --json; the revert adds "redo" */
        size_t *ret_count; /* of the paths that it has listed; may be NULL */
        struct position seen;
        struct position from, to; /* the range (range.h) that holds the change */
};

/* Call submit_catch_up before the session is opened, except for a dry run. Prints the result, and
 * returns the exit status. */
int revert_run(struct session *s, const struct revert_request *request);
