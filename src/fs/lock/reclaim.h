/* reclaim.h: takes the locks and mapping claims again that this node lost by its absence.
 *
 * A node that catches up applies every operation that it has missed. When one of them releases its
 * locks, they become *pending*: their holders are not fenced, but the changes that they make wait.
 * A pending lock is given up, and its holder fenced, as soon as
 *
 * - anybody else gets a conflicting lock, or for a claim, writes the file or locks a part of it
 * - another node removes or moves the file
 * - a write that was made under it is lost
 * - the state is replaced, which hides the operations in between.
 *
 * Once the node is writable, ordinary lock operations ask for the pending locks. They are watched
 * until those are answered, so nobody has had a lock that comes back.
 *
 * Private to fs. Any thread, with no lock held unless stated. Protected by fs->handles_lock. */
#pragma once

#include "grants.h"

struct flight;
struct reclaims;

struct reclaims *reclaims_new(void);
void reclaims_free(struct reclaims *t);

/* The cluster has released this lock of the node. False: it cannot come back. */
bool reclaim_begin(struct fs *fs, struct lock_id id);
bool reclaim_is_pending(struct fs *fs, struct lock_id id); /* other locks may be held */
bool reclaims_have(struct fs *fs, struct lock_id id);      /* the same with handles_lock */
void reclaims_changed(struct fs *fs, const struct change_set *changes); /* after each operation */
void reclaims_review(struct fs *fs); /* gives up those whose holders can no longer use them */

/* Until the node is next primary, it cannot be sure of its locks. The state's lock is held. */
void reclaims_lose_track(struct fs *fs, const struct tree *t);
void reclaims_primary(struct fs *fs);
void reclaims_ask(struct fs *fs); /* for all that are pending, now or on the timer */

/* True if the flight has to wait for a pending lock. It is then passed to flight_resume later. */
bool reclaims_hold_back(struct flight *f);
