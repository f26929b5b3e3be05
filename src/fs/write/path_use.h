/* path_use.h: the check by epoch behind admission (call/admit.h).
 *
 * A node can be cut off right after it has admitted a call, and the clock by which it admits may
 * have stood still. The change would then succeed in a file where nobody looks for it.
 *
 * So each call that changes something, and each file opened for writing, is a *use* of its path
 * until it is *confirmed*: something that this node sent after it has been answered. If another
 * node takes the name of the inode or of a directory above it before that, there are two cases:
 *
 * - This node was catching up. The use is stale. Its operations are refused with ESTALE, which
 *   makes the kernel resolve the path of a call again.
 * - This node is synced. The two calls overlap, and either order is right. But this node may have
 *   been expelled without knowing yet, so the operations may be sent only in the current epoch,
 *   until a confirmation in that epoch settles it.
 *
 * Calls, and files that only the clock has admitted, are *strict*: they are also stale if the node
 * had missed new permissions on their path, or the removal of any symlink. Such a file is confirmed
 * after gather_time, so that this hits no idle writer.
 *
 * Private to fs. Any thread. The lock of the table comes after the state's and a node's. All
 * functions accept the use NULL, which is confirmed. */
#pragma once

#include "fs/fs.h"

struct path_use;
struct path_uses;

struct path_uses *path_uses_new(void);
void path_uses_free(struct path_uses *t);

/* With no lock held. `other` is a second inode, or 0. NULL if nothing can go wrong: the daemon is
 * standalone, or the inode has no name already. */
struct path_use *path_use_of_call(struct fs *fs, uint64_t ino, uint64_t other, uint32_t uid);
struct path_use *path_use_of_open(struct fs *fs, uint64_t ino, const struct fs_caller *c);
void path_use_free(struct path_use *u);
DEFINE_FREEP(path_use_free, struct path_use)
/* The operation with this fence relies on the use, in place of any earlier one. False: the use is
 * confirmed and valid, so the fence stays as it is. */
bool path_use_bind(struct path_use *u, struct fence *fence);
void path_use_succeeded(struct path_use *u); /* that operation did, which confirms the use */
/* Whether another node's operation that is applied now may have been answered before the use. */
bool path_use_may_be_later(struct path_use *u);

/* An operation confirms the uses up to the mark that was taken before it was sent. */
uint64_t path_uses_mark(struct fs *fs);
void path_uses_confirm(struct fs *fs, uint64_t mark, uint64_t epoch);
/* With no lock held. The tick asks for an echo if a use still needs a confirmation. */
void path_uses_tick(struct fs *fs, uint64_t now_ms);
void path_uses_changed(struct fs *fs, const struct change_set *changes);
/* With the state's write lock. */
void path_uses_replaced(struct fs *fs, const struct tree *old, uint64_t lost_ino);

/* Whether a change removes or moves a name, and whether that name was on the inode's path. */
bool change_takes_name(const struct change *c);
bool change_affects_path(const struct tree *t, const struct change *c, uint64_t ino);
