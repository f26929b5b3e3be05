/* temp.h: regular files whose create sends no operation, because their name is temporary
 * (base/temp_match.h).
 *
 * Such a file is an orphan with a reserved inode number, and its name exists only in a table of
 * this node, in front of the tree. One OP_ADOPT *publishes* it under that name, with the content
 * and attributes that it has by then. A writer's close waits for that, and so does everything else
 * that promises something on other nodes: a rename, a link, a barrier. If none of them comes
 * soon, the timer publishes the file and leaves its gathered writes alone, as a create would.
 *
 * A file whose publication fails stays local, whole, until it is removed or a later attempt works.
 *
 * If another node has published the same name first, the file is set *aside*: it gets a second
 * name in the tree, and for a while the temporary name keeps leading to it on this node, so that
 * its writer never renames or removes the other node's file. That does not outlast the daemon, so
 * the close fails with EEXIST, as the create would have.
 *
 * Private to fs. Any thread. The table is protected by the state's lock. */
#pragma once

#include "fs/fs.h"

struct flight;
struct gate;
struct node;
struct temps;

/* Part of a node. Written under the state's write lock and the node's. */
struct temp_mark {
        uint64_t overhead; /* bytes that inode and name will take; 0: it has no local name */
        /* An OP_ADOPT ended with EIO and may still be applied. Edits go through the cluster, which
         * orders them behind it. */
        _Atomic bool in_doubt;
        _Atomic errint_t failure;    /* for its close: it was lost, or set aside */
        _Atomic bool has_attributes; /* a call has set some since the create */
};

struct temps *temps_new(void);
void temps_free(struct fs *fs); /* logs the files that were never published */

/* With the state's lock. */
/* The inode that a temporary name leads to, or 0. */
uint64_t temp_lookup(struct fs *fs, const struct tree *t, uint64_t dir, const char *name,
                     size_t len);
uint64_t temp_count(struct fs *fs);              /* files that are not in the tree yet */
bool temp_is_local(struct fs *fs, uint64_t ino); /* its only name is in the table */
/* Two nodes use its name. The kernel must not cache it, because nobody would invalidate it. */
bool temp_clashes(struct fs *fs, const struct tree *t, uint64_t ino);
/* As rule_edit_orphan, if the edited orphan has a temporary name; otherwise 0. */
errint_t temp_edit_by_rules(struct fs *fs, const struct tree *t, struct op *op);
/* As tree_readdir; the cookies come after all of the tree's. */
void temp_readdir(struct fs *fs, const struct tree *t, uint64_t dir, uint64_t after,
                  tree_entry_fn fn, void *ctx);

/* With no lock. Those that return true have taken over the request. */
bool temp_exists(struct fs *fs, uint64_t dir, const char *name);
/* Does the operation leave the inodes that local files need? -ENOSPC, -EDQUOT. */
errint_t temp_admit(struct fs *fs, const struct op *op);
void temp_create_or_go(struct flight *f, int flags); /* flight_go for the OP_CREATE of open(2) */
bool temp_rename(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name,
                 uint64_t new_parent, const char *new_name, unsigned flags, struct fs_reply *r);
bool temp_link(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t parent,
               const char *name, struct fs_reply *r);
bool temp_remove(struct fs *fs, const struct fs_caller *c, enum op_kind kind, uint64_t parent,
                 const char *name, struct fs_reply *r);

/* With no lock. The gate waits for the outcome. */
bool temp_publish(struct fs *fs, uint64_t ino, struct gate *g); /* false: no temporary file */
/* Without a gate, files whose last attempt failed are left out. */
void temp_publish_all(struct fs *fs, struct gate *g);
void temp_tick(struct fs *fs, uint64_t now_ms);
void temp_wake(struct fs *fs);                                      /* the deadlines have changed */
void temp_changed(struct fs *fs, const struct change_set *changes); /* by no waiting request */

/* With the state's write lock: `now` is taken over. Before open files are carried over, lowers
 * lost_ino to a local file's number that means another file there; then follows them. */
uint64_t temp_first_lost(struct fs *fs, const struct tree *now, uint64_t lost_ino);
void temp_replaced(struct fs *fs, const struct tree *now, uint64_t lost_ino);

/* For a successor daemon: what could not be published, and what is set aside. */
void temp_save(struct fs *fs, struct enc *e);
void temp_load(struct fs *fs, struct dec *d);
