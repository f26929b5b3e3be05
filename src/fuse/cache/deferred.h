/* deferred.h: keeps a transaction out of sight until the kernel has forgotten what it replaced.
 *
 * The kernel drops cached names and attributes one by one. A program that is shown a new file
 * meanwhile could go on to open an old one. So every reply that would show a part of the
 * transaction is built as usual, and then kept here until all of it is invalidated. What the kernel
 * still has cached can be used all the time, since that is the state before the transaction.
 *
 * - A lookup holds the directory's lock, which the invalidation needs. So one that finds a new or
 *   changed inode is answered at once, but its attributes get no lifetime. The kernel asks for them
 *   again before it opens or describes the inode, this time without the lock, and that reply waits.
 * - A lookup of a removed name and a listing have no such second step, and wait with the lock. If
 *   that blocks an invalidation, notify_monitor.c pauses the directory, which counts as
 * invalidated.
 * - The invalidation begins before the transaction is logged, so no reader waits for the disk.
 *   Until it is logged, its names get no lifetime: a crash could still take it back.
 *
 * A deferred reply has no lifetime either, so later changes need not wait for it. The daemon's own
 * threads and the herald are never deferred, because invalidations wait for them.
 *
 * Private to src/fuse. Any thread. Its lock is a leaf, and is not held while replying. */
#pragma once

#include "edge.h"

struct deferred *deferred_new(struct fuse_edge *e);
void deferred_free(struct deferred *d); /* after deferred_stop */
/* Sends all replies, and defers no more. */
void deferred_stop(struct deferred *d);

/* The steps of a change set. Only transactions of several paths are entered; the other two
 * functions ignore any other `seq`. */
bool deferred_applies_to(const struct change_set *changes);
/* With the state's write lock, so before any reply can show it. */
void deferred_applied(struct deferred *d, const struct change_set *changes, uint64_t seq);
void deferred_invalidated(struct deferred *d, uint64_t seq);
void deferred_logged(struct deferred *d, uint64_t seq);

/* Call the following after the tree was read. */
bool deferred_hides(struct deferred *d, struct shown what);
bool deferred_is_unlogged(struct deferred *d, struct dentry_name name);
bool deferred_is_needed(struct deferred *d, int32_t pid, struct shown what); /* for that caller */

/* On the worker that has read `req`. Copies the reply, which is an error or the bytes for the
 * kernel, and sends it when `what` is no longer hidden. */
void deferred_reply(struct deferred *d, fuse_req_t req, struct shown what, errint_t error,
                    const void *data, size_t len);
/* The same on any thread, for a request that is waiting already. */
void deferred_keep(struct deferred *d, struct edge_req *q, struct shown what, errint_t error,
                   const void *data, size_t len);

/* Whether the caller of a deferred reply may hold a directory's lock. */
bool deferred_holds_lock(struct deferred *d);
