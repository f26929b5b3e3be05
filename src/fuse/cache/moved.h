/* moved.h: directories that another node has moved, until the herald has moved them in this kernel.
 *
 * The kernel has one entry for a directory. A lookup that finds the directory under another name
 * moves that entry there, mounts included. A revalidation that finds anything else under the
 * entry's name detaches the mounts. So while a move is awaited, lookups find the directory under
 * its old name, and not under the new one. No stale read comes of that: the parents are paused
 * (pause.h), so such a lookup belongs to a call that began before the move was acknowledged.
 *
 * The state is the notifier's: a move is awaited while its name tasks are not ready.
 * Private to src/fuse. Any thread. */
#pragma once

#include "edge.h"

/* The tree changes a moment before the change's tasks are queued. Waits, briefly, for those of the
 * last change of `ino`. */
void moved_wait_for_tasks(struct fuse_edge *e, uint64_t ino);
/* Whether a listing must leave the kernel's entry for a name alone, where the tree has `now`. It
 * takes no lock of the tree. */
bool moved_is_unsettled(struct fuse_edge *e, struct dentry_name name, struct dentry_value now);
/* The directory that the kernel may still have under `name`, where the tree has `now`; 0: none. */
uint64_t moved_from(struct fuse_edge *e, struct dentry_name name, uint64_t now);
/* The path by which the kernel finds an inode, if that leads through the old name of a directory.
 * Otherwise NULL. The caller frees it with g_free. */
char *moved_old_path(struct fuse_edge *e, uint64_t ino);
/* The directory that the table has under `name`, if that is still in the tree; 0: none. */
uint64_t moved_cached_directory(struct fuse_edge *e, struct dentry_name name);
/* The directory that the kernel has under a name that it has just looked up, if that is still in
 * the tree under any name. 0: none, or nothing moves directories behind the kernel's back. */
uint64_t moved_directory_at(struct fuse_edge *e, struct dentry_name name);
/* Whether a reply with the directory `ino` under `name` may have a lifetime although it has moved.
 * Without one, a revalidation could race with the replay. */
bool moved_keeps_lifetime(struct fuse_edge *e, struct dentry_name name, uint64_t ino);
/* Whether the tree has the directory `ino` under `name` by an awaited move, and the kernel has
 * nothing there yet. */
bool moved_is_early(struct fuse_edge *e, struct dentry_name name, uint64_t ino);
/* Whether `name` waits for the replay of the move at `seq`. If so, it will be compared with the
 * tree afterwards. */
bool moved_is_awaited(struct fuse_edge *e, struct dentry_name name, uint64_t seq);
/* Whether that replay has to wait: for earlier invalidations in the parent, which could hit the
 * directory, or for a repeated call that may be revalidating it. */
bool moved_must_wait(struct fuse_edge *e, struct dentry_name name, uint64_t seq);
/* The herald is shown `value` under `name`, with the parent locked. Returns whether the kernel may
 * cache that. */
bool moved_grant(struct fuse_edge *e, struct dentry_name name, struct dentry_value value,
                 uint64_t seq);
