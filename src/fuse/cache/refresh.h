/* refresh.h: makes the kernel fetch an inode's owner, group and mode.
 *
 * An invalidation only marks attributes as expired. The kernel's checks of ownership use them all
 * the same, and a wrong refusal never reaches the daemon. So a thread of the daemon calls stat(2)
 * on the inode. With CAP_DAC_READ_SEARCH, it gets there by a file handle. Otherwise a helper thread
 * takes the path, which may lead through a directory that is locked by a call that waits for this
 * change. The helper also takes files that are being written, for which it needs the inode's lock.
 * docs/internals/decisions/0039-present-owner.md lists the checks.
 *
 * Private to src/fuse. Only the locks of known.h are taken under its lock. */
#pragma once

#include "edge.h"
#include "known.h"

#define REFRESH_THREADS 2u

struct refresher *refresher_new(struct fuse_edge *e, struct known *known);
/* Waits for what is pending. Requests must still be served. */
void refresher_stop(struct refresher *r);
void refresher_free(struct refresher *r);

/* Makes the calling thread one of those that may call refresh_inode. */
void refresher_join(struct refresher *r);
/* Any thread. The requests of a thread that refreshes must not wait; only GETATTR may succeed. */
bool refresher_is_caller(const struct refresher *r, int32_t pid);
/* Any thread. No pause may hold up that thread's requests. */
bool refresher_passes_pauses(const struct refresher *r, int32_t pid);

/* Under the state's lock, before all inodes are refreshed: those that differ will come first. */
void refresh_replaced(struct refresher *r, const struct tree *old, const struct tree *now);
/* Waits for a worker. Without `has_changed`, the inode is only one of all that the kernel knows.
 * False: the kernel may still have other values than the tree. */
bool refresh_inode(struct refresher *r, uint64_t ino, bool has_changed);
/* After a series of those. Until then, the mount is busy. Waits a bounded time for the helper, and
 * longer while that finishes changed inodes, up to that time of the monotonic clock. */
void refresh_done(struct refresher *r, int64_t patient_until_us);
/* Any thread. The helper has not refreshed the inode, so the kernel's checks cannot be trusted. */
bool refresh_is_pending(struct refresher *r, uint64_t ino);
