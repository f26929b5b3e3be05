/* lock_owners.h: records which lock owners have locked through each handle.
 *
 * For locks.c; any thread may call. Takes fs->handles_lock unless noted. */
#pragma once

#include "internal.h"

void owner_add(struct handle *h, uint64_t owner, bool flock);
void owner_remove(struct handle *h, uint64_t owner, bool flock);
bool owner_known(struct fs *fs, uint64_t ino, uint64_t owner, bool flock);
/* In all handles of the inode. OWNER_LOST applies only to an owner that held the lock. */
void owner_mark(struct fs *fs, uint64_t ino, uint64_t owner, bool flock, enum owner_state state);
void owners_update_lost(struct handle *h); /* sets h->locks_lost; the caller holds handles_lock */
