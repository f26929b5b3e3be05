/* recent.h: remembers the changes from outside this kernel that can alter where a path leads, or
 * who may use it.
 *
 * Requests name inodes and no paths. So a moved directory, a directory's new permissions and a
 * removed symlink count for every inode. Inodes also share slots. Both can only cost a call a
 * second try.
 *
 * Private to fs. Any thread, under any lock. Its lock is a leaf. */
#pragma once

#include "fs/fs.h"

struct recent_changes *recent_new(void);
void recent_free(struct recent_changes *t);

void recent_changed(struct recent_changes *t, const struct change_set *changes, uint64_t now_ms);
void recent_replaced(struct recent_changes *t, const struct tree *old, const struct tree *now,
                     uint64_t now_ms);
bool recent_since(struct recent_changes *t, uint64_t ino, uint64_t since_ms);

/* The changes from `since_ms` until now may have been answered without this node. Returns whether
 * there are any. `keep`: those of the last call still count. */
bool recent_set_missed(struct recent_changes *t, uint64_t since_ms, bool keep);
/* Without `any_directory`, only the directories above the inode count. A path can lead through
 * others only by a symlink, a hard link or "..". */
bool recent_was_missed(struct recent_changes *t, const struct tree *tree, uint64_t ino,
                       bool any_directory);

/* Whether the inode was last taken away from this user. False if that is forgotten. */
bool recent_was_owner(struct recent_changes *t, uint64_t ino, uint32_t uid);
