/* plan.h: turns wanted states of paths into a transaction, and submits it. Its review (review.h)
 * works out each path's result, and must pass before anything is sent.
 *
 * A plan reads the current state through the mount, and changes only what differs. It holds only if
 * all that it read is still so at the position of its transaction, including the paths that it
 * leaves alone. Conditions in the transaction ensure that for paths. New names, and paths for which
 * the transaction has no room, are looked for in the change feed: before the transaction, to refuse
 * it, and afterwards, for what was ordered in between (plan_is_confirmed).
 *
 * Paths are those of the tree ("/a/b"). Main thread only. */
#pragma once

#include "read_set.h"
#include "review.h"

#include <glib.h>

struct plan_options {
        bool times;      /* a different mtime alone is a difference */
        bool file_times; /* likewise with the atime too, but a directory that exists keeps its own
                          */
        bool split;      /* above the size limit, use several transactions instead of refusing */
        bool is_step;    /* nothing but its conditions has to hold, or its caller sees to that */
        bool revokes;    /* files are replaced with TXN_REVOKE */
        /* These are never deleted, nor are the directories that hold them; may be NULL. */
        path_test_fn protects;
        /* Nor are these, so deleting their directory fails with CTL_CONDITION; may be NULL. */
        path_test_fn keeps;
        void *ctx;
};
struct plan;
/* Make it before reading anything that it will be based on, and after submit_catch_up. It borrows
 * the review, whose top is the mount. The steps of one command share one. */
struct plan *plan_new(struct review *review, struct plan_options options);
void plan_free(struct plan *p);
DEFINE_FREEP(plan_free, struct plan)

/* Each path once, directories before their entries; the node is copied. What a deleted or replaced
 * directory contains is deleted with it. Parents must exist or be wanted. Without `wanted.now`, it
 * reads the path. */
struct cli_problem plan_want(struct plan *p, struct wanted_path wanted);
/* Likewise for a result that the review has been given already. `now` may be NULL. */
struct cli_problem plan_take(struct plan *p, const char *path, const struct txn_node *now,
                             const struct txn_node *node);
/* The only entry of a step that reads nothing (put_entry.h). It is copied. */
void plan_add(struct plan *p, const struct txn_entry *entry);
/* After all plan_want: the path must stay as it is now, unless the plan changes it. Virtual
 * files and other filesystems are passed over. */
struct cli_problem plan_keep(struct plan *p, const char *path);
/* Nobody else may change the path or anything below it, apart from what `ignores` matches. That
 * may be NULL, and gets options.ctx. */
void plan_cover(struct plan *p, const char *path, path_test_fn ignores);
/* After all plan_want: deletes what is below `path` and was not wanted, except for protected
 * entries and the directories that hold them. */
struct cli_problem plan_prune(struct plan *p, const char *path);

/* A change that the caller makes itself; it is counted, and printed first. `from` may be NULL. */
void plan_note(struct plan *p, const char *verb, const char *from, const char *path,
               bool is_directory);

/* Notes the changes of a plan that was submitted before this one. */
void plan_note_earlier(struct plan *p, struct plan *earlier);

size_t plan_count(const struct plan *p); /* paths that differ */
/* One line per path that differs; with cli->json, one object: {"changes": [...]}. */
void plan_print(struct plan *p);
void plan_print_with(struct plan *p, json_t *more); /* further keys of that object, or NULL */
GArray *plan_entries(struct plan *p);               /* the changes: struct txn_entry, borrowed */
bool plan_may_split(struct plan *p);                /* false: it fits one transaction */
/* Runs the review's checks on the entries. The next two do that, unless they have passed. */
struct cli_problem plan_check(struct plan *p);
/* Call it once. An empty plan changes nothing, but needs a quorum. CTL_CONDITION: a path changed
 * meanwhile. If it takes several transactions, a line on standard error says so. */
struct cli_problem plan_submit(struct plan *p);
/* After plan_submit has succeeded. False: the changes were made, but somebody else's may have come
 * before them where no condition could notice. The caller has to compare again. */
bool plan_is_confirmed(const struct plan *p);
/* Fails as plan_submit would for rules and limits. Several transactions are not checked. */
struct cli_problem plan_dry_run(struct plan *p);
