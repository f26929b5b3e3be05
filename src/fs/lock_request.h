/* lock_request.h: a lock request that has not been answered. For locks.c and lock_handover.c. */
#pragma once

#include "internal.h"

struct lock_request {
        struct waiting w;
        _Atomic unsigned refs;
        struct fs *fs;
        struct handle *handle; /* a reference */
        struct op op;
        uint64_t unlocks; /* fs->unlocks when it was handed over */
        unsigned tries;
        struct lock_ticket ticket;
        bool held_before; /* its owner had a lock on the file already */
        /* Protected by fs->locks_lock: */
        struct lock_request *next, **link;
        bool in_flight, interrupted, withdrawing, lost;
        uint64_t number;      /* of the request that is queued; 0: none */
        uint64_t granted_seq; /* 0: not yet */
        bool has_sibling;     /* its owner has made another request for the file meanwhile */
};
