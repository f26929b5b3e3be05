/* lease_room.c: see lease_room.h. */
#include "lease_room.h"

#include "ctl/user_lease.h"

static unsigned count_of(const struct lease_room *room, uint32_t uid) {
        unsigned n = 0;

        for (unsigned i = 0; i < room->n_of_users; i++)
                n += room->uids[i] == uid;
        return n;
}

unsigned lease_room_take(struct lease_room *room, const char *name, uint32_t uid) {
        if (room->n == LEASES_MAX)
                return LEASES_MAX;
        if (user_lease_is_of(name, uid)) {
                if (count_of(room, uid) == LEASES_PER_USER_MAX)
                        return LEASES_PER_USER_MAX;
                if (room->n_of_users == LEASES_OF_USERS_MAX)
                        return LEASES_OF_USERS_MAX;
                room->uids[room->n_of_users++] = uid;
        }
        room->n++;
        return 0;
}

void lease_room_release(struct lease_room *room, const char *name, uint32_t uid) {
        PRE(room->n > 0);
        room->n--;
        if (!user_lease_is_of(name, uid))
                return;
        for (unsigned i = 0; i < room->n_of_users; i++)
                if (room->uids[i] == uid) {
                        room->uids[i] = room->uids[--room->n_of_users];
                        return;
                }
        UNREACHABLE();
}
