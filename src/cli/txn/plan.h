/* plan.h: turns wanted states of paths into a transaction, and submits it.
 *
 * A plan reads the current state through the mount, and changes only what differs. It holds only if
 * all that it read is still so at the position of its transaction, including the paths that it
 * leaves alone. Conditions in the transaction ensure that for paths. New names, and paths for which
 * the transaction has no room, are looked for in the change feed: before the transaction, to refuse
 * it, and afterwards, for what was ordered in between (plan_is_confirmed).
 *
 * Paths are those of the tree ("/a/b"). Functions that return int return an exit status, after
 * printing one line if it is not 0. Main thread. */
#pragma once

#include "cli.h"
#include "core/txn.h"
#include "read_set.h"

#include <glib.h>

/* Replaces a file's content. A new file gets the caller's ids and umask. Add path and content. */
struct txn_entry plan_put_entry(void);
/* A default ACL may let those write whom the umask lets read. Call it just before sending. */
int plan_put_mode(const struct cli *cli, int root, struct txn_entry *e);
/* Like fs.protected_regular, for an entry that would keep the owner of a file that it replaces:
 * refuses a file that another user has left in a sticky, world-writable directory, and makes the
 * entry fail if one appears there. */
int plan_protect(const struct cli *cli, int root, struct txn_entry *e);

struct plan_options {
        bool times;   /* a different mtime alone is a difference */
        bool split;   /* above the size limit, use several transactions instead of refusing */
        bool is_step; /* of a larger plan, which looks for overlapping changes itself */
        bool revokes; /* files are replaced with TXN_REVOKE */
        /* These are never deleted, nor are the directories that hold them; may be NULL. */
        path_test_fn protects;
        /* Nor are these, so deleting their directory fails with CTL_CONDITION; may be NULL. */
        path_test_fn keeps;
        /* Told what the tree has at each path that is to change; may be NULL. */
        void (*on_change)(void *ctx, const char *path, const struct txn_node *now);
        void *ctx;
};
struct plan;
/* Make it before reading anything that it will be based on, and after submit_catch_up. */
struct plan *plan_new(const struct cli *cli, int root, struct plan_options options);
void plan_free(struct plan *p);
DEFINE_FREEP(plan_free, struct plan)

/* Each path once, in any order; `node` is copied. A mode of 0 deletes the path. What a deleted or
 * replaced directory contains is deleted with it. Parents must exist or be wanted. */
int plan_want(struct plan *p, const char *path, const struct txn_node *node);
/* Likewise, if `node` was derived from `now`, which the caller has read from the tree. */
int plan_want_instead(struct plan *p, const char *path, const struct txn_node *now,
                      const struct txn_node *node);
/* After all plan_want: the path must stay as it is now, unless the plan changes it. Virtual
 * files and other filesystems are passed over. */
int plan_keep(struct plan *p, const char *path);
/* Nobody else may change the path or anything below it, apart from what `ignores` matches. That
 * may be NULL, and gets options.ctx. */
void plan_cover(struct plan *p, const char *path, path_test_fn ignores);
/* After all plan_want: deletes what is below `path` and was not wanted, except for protected
 * entries and the directories that hold them. */
int plan_prune(struct plan *p, const char *path);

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
/* Call it once. An empty plan changes nothing, but needs a quorum. CTL_CONDITION: a path changed
 * meanwhile. If it takes several transactions, a line on standard error says so, and how far they
 * got. */
int plan_submit(struct plan *p);
/* After plan_submit has succeeded. False: the changes were made, but somebody else's may have come
 * before them where no condition could notice. The caller has to compare again. */
bool plan_is_confirmed(const struct plan *p);
/* Fails as plan_submit would for rules and limits. Several transactions are not checked. */
int plan_dry_run(struct plan *p);
