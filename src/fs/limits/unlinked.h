/* unlinked.h: bounds the memory of files without a name (orphans), which no quota covers.
 *
 * An open orphan is charged to every user who has it open or has enlarged it. Removing a name is
 * never refused, so a user can end up above the share. That user can then neither open nor enlarge
 * files on this node. Other nodes can still fill and remove files that the user has open already;
 * once the excess is larger than a whole tree, such files become stale.
 *
 * An orphan that is not open is kept while the kernel knows it (O_PATH, a bind mount, a working
 * directory). The kernel does not say for whom, so it is charged to its owner, in another pool.
 *
 * Private to fs. Any thread may call, with the locks named below. */
#pragma once

#include "core/tree.h"

struct fs;
struct node;

/* Part of a node; protected by its lock. */
struct holders {
        struct unlinked_holder *users;
        size_t n;
        unsigned handles;
        uint64_t bytes;   /* charged to each user; 0 while the file has a name */
        uint64_t content; /* the part of bytes that is content */
};

/* With the node's lock: a handle was made or freed; the node has lost its inode. */
void unlinked_hold(struct node *n, uint32_t uid);
void unlinked_release(struct node *n, uint32_t uid);
void unlinked_discharge(struct node *n);

/* With the state's lock and the node's. May the user grow the file, named or not, to `allocated`
 * bytes of content? */
bool unlinked_may_grow(const struct node *n, const struct tree *t, uint32_t uid,
                       uint64_t allocated);
/* With the same locks: the user has changed the content. */
void unlinked_written(struct node *n, const struct tree *t, uint32_t uid);

/* With no lock. May the user open another file? -EDQUOT. */
errint_t unlinked_admit_open(struct fs *fs, uint32_t uid, bool tmpfile);

/* With the state's write lock. tree_apply_orphan within the caller's budget. */
errint_t unlinked_apply(struct fs *fs, struct tree *t, const struct op *op, struct op_result *ret);
/* With the state's write lock. Updates the charges for an inode that is or was an orphan, and
 * drops the orphan if it cannot be kept. */
void unlinked_review(struct fs *fs, struct tree *t, uint64_t ino);

/* With the state's write lock. An orphan has lost its temporary name; unlinked_forgotten must
 * follow. */
void unlinked_keep(struct fs *fs, struct tree *t, uint64_t ino);

/* With no lock: the inode has lost its last name; the kernel may have forgotten it. */
void unlinked_removed(struct fs *fs, uint64_t ino);
void unlinked_forgotten(struct fs *fs, uint64_t ino);

/* The orphans that are kept for the kernel. */
struct unlinked *unlinked_new(void);
bool unlinked_is_kept(const struct unlinked *u, uint64_t ino); /* with the state's lock */
void unlinked_clear(struct unlinked *u); /* their tree was replaced; state's write lock held */
void unlinked_free(struct unlinked *u);
