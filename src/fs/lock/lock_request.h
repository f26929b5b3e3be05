/* lock_request.h: unanswered lock requests and their owners. Private to fs. */
#pragma once

#include "internal.h"
#include "write/flight.h"

struct lock_request {
        struct waiting w;
        _Atomic unsigned refs;
        struct fs *fs;
        struct handle *handle; /* a reference */
        struct op op;
        uint64_t unlocks; /* fs->unlocks when it was handed over */
        unsigned tries;
        struct lock_reservation reservation;
        struct grantees grantees;
        /* Protected by fs->locks_lock: */
        struct lock_request *next, **link;
        bool in_flight, interrupted, withdrawing, lost;
        uint64_t number;      /* of the request that is queued; 0: none */
        uint64_t granted_seq; /* 0: not yet */
        bool must_repeat;     /* its grant does not count: it is sent again then */
        bool may_leave_stray; /* if it fails */
};

static inline struct lock_id request_id(const struct lock_request *q) {
        return (struct lock_id){q->op.lock.ino, q->op.lock.owner, q->op.lock.flags & LOCK_WHOLE};
}

/* The release of a stray (strays.h) may be applied after the grant, and take a part of it. The
 * repeated request follows that release. The caller holds locks_lock. */
static inline void request_repeat_when_granted(struct lock_request *q) {
        q->must_repeat = q->may_leave_stray = true;
}

static inline struct lock_owner self(struct fs *fs, uint64_t owner) {
        struct lock_owner o = {.owner = owner};
        backend_of(fs)->self(backend_of(fs)->ctx, &o.node, &o.incarnation);
        return o;
}

static inline bool held_here(struct fs *fs, uint64_t ino, uint64_t owner, bool flock) {
        struct lock_owner o = self(fs, owner);
        const struct state *s = shared_state_read(fs->config.state);
        bool held = locks_held(s->locks, ino, &o, flock);
        shared_state_done_read(fs->config.state);
        return held;
}

/* locks.c. check is the flight's `prepare`; its errors make strays suspected. q is the request that
 * is withdrawn, or NULL if nobody here waits for it. */
void locks_unlock_if(struct node *n, struct lock_id id, uint64_t start, uint64_t end,
                     errint_t (*check)(struct flight *f));
void locks_withdraw(struct fs *fs, uint64_t number,
                    void (*finish)(struct flight *f, const struct op_result *r),
                    struct lock_request *q);

/* A lock or unlock that has no lock_request, and so has its own share of the user's budget. */
struct lock_flight {
        struct flight flight;
        struct lock_reservation reservation;
};

/* For the `flight` of that struct only: its `prepare`, and a part of its `finish`. */
errint_t lock_flight_charge(struct flight *f);
void lock_flight_recount(struct flight *f);
void locks_lost(struct fs *fs); /* some guards were fenced; no lock may be held */

/* lock_owners.c: which owners have locked through each handle. All but the last take
 * fs->handles_lock. */
void owner_add(struct handle *h, uint64_t owner, bool flock);
bool owner_remove(struct handle *h, uint64_t owner, bool flock); /* false: it was not there */
struct handle_owner *owner_find(const struct handle *h, uint64_t owner, bool flock);
