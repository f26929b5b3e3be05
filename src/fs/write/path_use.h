/* path_use.h: keeps a change from going to a file that its path no longer led to.
 *
 * The kernel resolves paths in this node's copy, and operations name inodes. If the node is behind,
 * another node may have replaced, moved or removed the file, and told its caller so, before the
 * call here began. The change would then succeed where nobody looks for it.
 *
 * So each call that changes something, and each file opened for writing, is a *use* of its path
 * until it is *confirmed*: an operation that this node sent after it has been answered. If another
 * node's operation takes the name of the inode or of a directory above it before that, there are
 * three cases:
 *
 * - This node was catching up, or the file is removed and the other node may have answered early.
 *   The use is stale. Its operations are refused with ESTALE, which makes the kernel resolve the
 *   path of a call again.
 * - This node is synced. The other node waits for it, so the two calls overlap and either order is
 *   right. But this node may have been expelled without knowing yet, so the operations may be sent
 *   only in the current epoch, until a confirmation in that epoch settles it.
 * - The operation is this node's own, which changes nothing.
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
struct path_use *path_use_new(struct fs *fs, uint64_t ino, uint64_t other);
void path_use_free(struct path_use *u);
DEFINE_FREEP(path_use_free, struct path_use)
/* The operation with this fence relies on the use, in place of any earlier one. False: the use is
 * confirmed and valid, so the fence stays as it is. */
bool path_use_bind(struct path_use *u, struct fence *fence);
void path_use_succeeded(struct path_use *u); /* that operation did, which confirms the use */
/* Whether another node's operation that is applied now may have been answered before the use. */
bool path_use_may_be_later(struct path_use *u);
/* With no lock held. Whether the kernel may have found the inode under a name that another node had
 * removed before. A call other than open(2) may as well have come through a descriptor, so it gets
 * the benefit of the doubt while there is one. */
bool path_is_stale(struct fs *fs, uint64_t ino, bool to_open);

/* An operation confirms the uses up to the mark that was taken before it was sent. */
uint64_t path_uses_mark(struct fs *fs);
void path_uses_confirm(struct fs *fs, uint64_t mark, uint64_t epoch);
/* With no lock held. The tick sends an empty operation if a use still needs a confirmation. */
void path_uses_tick(struct fs *fs, uint64_t now_ms);
void path_uses_changed(struct fs *fs, const struct change_set *changes);
void path_uses_replaced(struct fs *fs, const struct tree *old); /* with the state's write lock */

/* Whether a change removes or moves a name, and whether that name was on the inode's path. */
bool change_takes_name(const struct change *c);
bool change_affects_path(const struct tree *t, const struct change *c, uint64_t ino);
