/* recall.h: remembers what was read from the inodes of the tree, so that a walk opens only those
 * that have changed. The kernel answers statx(2) from its cache, but each open is a request.
 *
 * What is remembered holds while the inode has the same times, size, rights and mount. The tree
 * gives every change a ctime of its own; other filesystems do not, so nothing is read from them.
 * A listing may lack or still have a temporary name that is not published. Main thread only. */
#pragma once

#include "rollout/target_files.h"

#include <sys/stat.h>

#define RECALL_STATX (STATX_BASIC_STATS | STATX_MNT_ID) /* what `st` must have been asked for */

struct recalled {
        struct txn_node node; /* without content */
        struct hash128 state; /* with it */
        struct target_digest digest;
        GPtrArray *entries; /* of a directory: struct mounted_entry, by name; NULL: not listed */
};

/* It begins as zeros. */
struct recall {
        GHashTable *inodes;
};
void recall_done(struct recall *r);

/* NULL: the inode has changed, or was never read. `r` may be NULL. Results are valid until the next
 * call that takes no const. */
const struct recalled *recall_find(const struct recall *r, const struct statx *st);
/* Reads the inode unless it is found; `st` is from before the call. A directory is listed too, if
 * it can be. Errors are as for mounted_read_at, and -ENOENT. */
errint_t recall_read(struct recall *r, int parent, const char *name, const struct statx *st,
                     const struct recalled **ret);
/* Forgets the inodes that recall_read was not asked for since the last call. */
void recall_sweep(struct recall *r);
void recall_forget_directories(struct recall *r);
