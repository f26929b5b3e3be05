/* notify.h: telling the kernel what to forget, on threads and queues of its own. Private to src/fuse.
 *
 * Two kinds of threads, because they wait for different things. Inode notifications (attributes, pages, listings) wait at most for a
 * READ or WRITE, and those are answered from memory. Expiring a name takes the lock of its directory, which a local operation holds
 * until it is answered, and that answer may wait for this very notification: so names have threads of their own, at most one per
 * directory, and only names that the kernel may have cached are sent (dentries.h). Where one is blocked, a monitor pauses path walks
 * through its directory (pause.h), and the change set waits for it no longer. The monitor does that
 * - after NOTIFY_NAME_WAIT_NS, if a request holds the directory's lock (edge_req.locks) and its answer needs the name: it has no place in
 *   the order of operations yet, or a later one (edge_req.placed_*);
 * - after NOTIFY_ROUNDABOUT_NS, if such a request holds any lock, because a chain of locks cannot be seen;
 * - at once, if a deferred reply may keep a lock (deferred.h);
 * - when patience ends (NOTIFY_PATIENCE_NS, or less), and then without waiting for NOTIFY_VEXED_NS;
 * - at once for a moved directory, whose names stay as they are until a replay has moved it in the kernel, with its mounts.
 * docs/internals/decisions/0015-name-cache.md has the argument.
 *
 * An answer that the kernel keeps takes three steps: it is built from the tree, written, and put into the kernel's caches by the
 * process that asked, when it runs again. A change between the first and the last is notified of an inode that the kernel does not
 * know yet, which does nothing, and the answer that is put in afterwards would be stale for ever. So
 * - the inodes of a change set are notified behind a fence: when every worker that was building or writing such an answer has finished
 *   (`active`; they are answered from memory). Answers that are given by other threads (to CREATE, SETATTR …) are checked after they
 *   were written (recheck in reply.c);
 * - of an inode that was not answered, or was forgotten, when no such worker is left, nothing is notified: the kernel keeps nothing of it,
 *   nor of the names in it. On a node where nobody looks at a directory its changes cost no thread anything;
 * - an inode that was answered and not forgotten (known.h), and that the kernel says not to know, is in doubt: it is notified again until it
 *   is known or its FORGET comes, and when patience ends, its names are expired, so that whoever comes by them asks again. What it waits
 *   for is a processor for the process that asked, or for a worker;
 * - listings, and names that the kernel did not know, need none of this: they are put in under the directory's lock, which notifying a
 *   name takes. The listing is dropped after that. */
#pragma once

#include "dentries.h"
#include "edge.h"

struct notify *notify_start(struct fuse_edge *e);
void notify_set_ack_timeout(struct notify *n, uint64_t ms); /* see fuse_edge_set_ack_timeout */
void notify_stop(struct notify *n); /* everything pending is called done; no thread is left. The session's requests must be answered */
void notify_free(struct notify *n);
uint64_t notify_generation(const struct notify *n); /* grows with every change set; >= 1 */
uint64_t notify_seq(const struct notify *n);        /* of the last change set */
void notify_changes(struct notify *n, const struct change_set *changes, uint64_t seq, bool local, void (*done)(void *ctx, uint64_t seq), void *ctx);
/* Does the work of notify_changes for a transaction that is not logged yet. That call follows, and only waits for this one. */
void notify_transaction(struct notify *n, const struct change_set *changes, uint64_t seq);
void notify_inode(struct notify *n, uint64_t ino, int64_t offset); /* offset: as below, to the end; -1 also refreshes it (refresh.h) */
void notify_all(struct notify *n, void (*done)(void *ctx, uint64_t seq), void *ctx);
/* The kernel renames a name whose invalidation may be pending. After dentries_op_begin, before the operation is submitted. */
void notify_renaming(struct notify *n, struct dentry_name from, struct dentry_name to);
/* Pauses the directory until the invalidations that wait for its lock are done. Calls `done` when path walks are paused. */
void notify_pause(struct notify *n, uint64_t dir, void (*done)(void *ctx, uint64_t seq), void *ctx);
void notify_trim(struct notify *n); /* evicts names if their table is too large */
void notify_replays(struct notify *n, bool enabled);
void notify_replayed(struct notify *n, uint64_t seq);
void notify_known(struct notify *n, uint64_t ino);               /* is about to be answered as an entry */
void notify_forgotten(struct notify *n, uint64_t ino, uint64_t count); /* a FORGET came, or the answer did not arrive */
void notify_answered(struct notify *n, uint64_t ino); /* as expired_answered */
bool notify_knows(const struct notify *n, uint64_t ino);
/* The messages of the kernel's interface; offset -1: attributes alone; length 0: to the end. */
errint_t notify_send_inode(struct fuse_edge *e, uint64_t ino, int64_t offset, int64_t length);
/* Puts a byte into the page cache, and raises the size to include it. Waits for the page. */
errint_t notify_send_byte(struct fuse_edge *e, uint64_t ino, uint64_t offset, uint8_t byte);
/* `since`: dentries_clock before the decision. -EAGAIN: a local rename came first; nothing was sent, and the caller decides again. */
errint_t notify_send_name(struct fuse_edge *e, struct dentry_name name, bool drop, uint64_t since);
/* Only waits for the directory's lock. Returns 0 unless the connection has ended. */
errint_t notify_await_lock(struct fuse_edge *e, uint64_t dir);
#define NOTIFY_PRUNE_MAX 4u
errint_t notify_send_prune(struct fuse_edge *e, const uint64_t *inos, size_t n); /* what of them nobody uses is forgotten */
