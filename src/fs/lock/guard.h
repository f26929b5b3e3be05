/* guard.h: ties a change that has not been answered yet to the locks that it was made under
 * (grants.h). If one of them is lost, the guard's fence closes, and the change is not sent, or
 * not sent again. While one of them is pending (reclaim.h), the fence is suspended.
 *
 * Private to fs, but for fs_guard_*. Any thread. A change that is made under no lock has the guard
 * NULL, which all functions accept. Protected by fs->handles_lock, which the functions take unless
 * they say otherwise. */
#pragma once

#include "grants.h"

struct node;

/* For a change of content through h, or without an open file if h is NULL. A store through a
 * mapping has no caller: it is made under every lock that this node has on the file, and under the
 * node's claim. No lock may be held. */
struct fs_guard *guard_for_write(struct node *n, const struct handle *h, int32_t pid, bool mapped);
/* Whether a change by this caller would be under locks that are not lost. No lock may be held. */
bool guard_applies(struct fs *fs, const struct handle *h, int32_t pid);
/* The change of `from` is gathered with those of *into. */
void guard_merge(struct fs_guard **into, const struct fs_guard *from);
struct fence *guard_fence_ref(const struct fs_guard *g); /* a new fence if there is no guard */
bool guard_is_fenced(const struct fs_guard *g);          /* takes no lock */
bool guard_is_suspended(const struct fs_guard *g);       /* and not fenced; takes no lock */
/* The cluster has applied the change, or it was a write and is lost. No lock may be held. */
void guard_answered(struct fs_guard *g, bool lost);
bool guard_has_stores(
        const struct fs_guard *g); /* through a mapping; once it is no longer gathered */
/* Whether one of its locks is on the file that is changed. Only for its creator; takes no lock. */
bool guard_locks_file(const struct fs_guard *g);

/* The files whose unanswered changes an unlock has to wait for, because they would need the lock
 * back after an absence: uint64_t, the caller's. NULL if there are none. */
GArray *guards_files(struct fs *fs, struct lock_id id);

/* The caller holds handles_lock for the rest. */
void guards_suspend(struct fs *fs, struct lock_id id);    /* it is now pending, or no longer */
void guards_unlocked(struct fs *fs, struct lock_id id);   /* what comes back may not cover them */
bool guards_lose_write(struct fs *fs, struct lock_id id); /* a fenced one is still unanswered */
void guards_lost(struct fs *fs, struct lock_id id);
void guards_replaced(struct fs *fs, const struct state *s);
