/* revert_state.h: one run of a revert, as its stages share it. revert.c makes it and calls them.
 *
 * Functions of the stages that return int return an exit status, after printing one line if it is
 * not 0. Main thread only. */
#pragma once

#include "restoration.h"
#include "revert.h"

#include "plan/plan.h"

struct revert {
        const struct cli *cli;
        struct session *session;
        struct review *review;
        struct restoration restoration;
        struct plan *plan;
        const struct revert_request *request;
        GHashTable *above;      /* for an undo: the directories above its paths */
        struct position before; /* of the first step */
        bool holds;             /* this run has suspended pruning, and no earlier one had */
        bool resumes;           /* an earlier one had, and was interrupted */
        bool started;           /* the tree may have changed */
        bool overtaken;         /* all steps were made, but their result is not that state */
        bool staggered;         /* some paths go back to a later state than that of `when` */
        bool skips_ring_conf;   /* see ring_conf.h */
        bool undoable;
        const char *consent; /* the option that a further run may need; NULL: none */
        char *incomplete;    /* restoration_shortfall */
};

/* Frees what the stages have made. The session, the review and the request are the caller's. */
void revert_done(struct revert *r);
/* The steps that come before the transaction (moves.h). */
guint revert_count_moves(const struct revert *r);
const struct move *revert_move_at(const struct revert *r, guint i);
bool revert_has_several_steps(const struct revert *r);
