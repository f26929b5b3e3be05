/* lease_room.h: counts the leases that are held or awaited through one daemon. Users other than
 * root share half of the places, and each gets only a few, so that none can keep root or another
 * user out. The caller holds the lease server's lock. */
#pragma once

#include "base/base.h"

#define LEASES_MAX          256U
#define LEASES_OF_USERS_MAX (LEASES_MAX / 2)
#define LEASES_PER_USER_MAX 16U

/* All zeros: empty. */
struct lease_room {
        unsigned n;
        unsigned n_of_users;
        uint32_t uids[LEASES_OF_USERS_MAX]; /* one for each of those */
};

/* Returns 0, or the limit that is reached. The name tells whether it is a user's lease. */
unsigned lease_room_take(struct lease_room *room, const char *name, uint32_t uid);
void lease_room_release(struct lease_room *room, const char *name, uint32_t uid);
