/* herald_parking.c: see herald_parking.h. */
#include "herald_parking.h"

#include "base/env.h"
#include "herald_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define RETRY_MS   10u
#define GIVE_UP_MS 30000u /* any lookup of the real name still fetches the directory */

struct parked {
        uint64_t dir;
        uint64_t since_ms;
};
struct herald_parking {
        struct herald *herald;
        GHashTable *parked; /* by inode number */
        uint64_t due_ms;
};

struct herald_parking *herald_parking_new(struct herald *h) {
        struct herald_parking *p = NEW(struct herald_parking);
        p->herald = h;
        p->parked = g_hash_table_new_full(g_direct_hash, g_direct_equal, NULL, free);
        return p;
}

void herald_parking_free(struct herald_parking *p) {
        g_hash_table_destroy(p->parked);
        free(p);
}

static struct herald_place parking_place(uint64_t dir, uint64_t ino) {
        struct herald_place place = {.dir = dir};
        (void)snprintf(place.name, sizeof(place.name), ".coterie-moving-%" PRIu64, ino);
        return place;
}

static bool move_to(struct herald *h, uint64_t ino, const struct herald_place *place,
                    errint_t (*look_up)(struct herald *, uint64_t, const struct herald_place *)) {
        uint64_t stamp = fuse_replay_stamp(h->config.edge);
        if (look_up(h, ino, place) < 0)
                return false;
        fuse_replay_placed(h->config.edge, ino, place->dir, place->name, stamp);
        return true;
}

/* The present parent comes first: the others may have been removed. */
void herald_parking_add(struct herald_parking *p, const struct herald_entry *e) {
        struct herald_place now;
        if (herald_place_of(p->herald, e->ino, &now) < 0)
                return;
        const uint64_t dirs[] = {now.dir, e->to.dir, e->from.dir};
        for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
                const struct herald_place place = parking_place(dirs[i], e->ino);
                if (!move_to(p->herald, e->ino, &place, herald_park))
                        continue;
                struct parked *parked = NEW(struct parked);
                *parked =
                        (struct parked){.dir = dirs[i], .since_ms = env_monotonic_ms(env_system())};
                (void)g_hash_table_insert(p->parked, herald_key(e->ino), parked);
                return;
        }
}

void herald_parking_remove(struct herald_parking *p, uint64_t ino) {
        (void)g_hash_table_remove(p->parked, herald_key(ino));
}

static void finish(struct herald_parking *p, uint64_t ino, const struct herald_name *to) {
        struct herald_place now;
        if (g_hash_table_contains(p->parked, herald_key(ino)) &&
            herald_place_of(p->herald, ino, &now) == 0 && now.dir == to->dir &&
            strcmp(now.name, to->text) == 0 && move_to(p->herald, ino, &now, herald_visit))
                herald_parking_remove(p, ino);
}

void herald_parking_finish(struct herald_parking *p, const struct herald_entry *e) {
        finish(p, e->ino, &e->to);
        if (e->exchange)
                finish(p, e->replaced, &e->from);
}

void herald_parking_place(const struct herald_parking *p, uint64_t ino, struct herald_place *ret) {
        const struct parked *parked = g_hash_table_lookup(p->parked, herald_key(ino));
        if (parked)
                *ret = parking_place(parked->dir, ino);
}

/* Returns whether the directory is no longer of interest. */
static bool retry_one(struct herald *h, uint64_t ino, const struct parked *parked,
                      uint64_t now_ms) {
        struct herald_place place;
        if (fuse_replay_old_name(h->config.edge, ino, &place.dir, place.name))
                return false;
        if (herald_place_of(h, ino, &place) == 0)
                return move_to(h, ino, &place, herald_visit) ||
                       now_ms >= parked->since_ms + GIVE_UP_MS;
        place = parking_place(parked->dir, ino);
        fuse_replay_drop(h->config.edge, place.dir, place.name);
        return true;
}

void herald_parking_retry(struct herald_parking *p) {
        GHashTableIter at;
        gpointer ino = NULL, parked = NULL;
        if (g_hash_table_size(p->parked) == 0)
                return;
        uint64_t now_ms = env_monotonic_ms(env_system());
        if (now_ms < p->due_ms)
                return;
        p->due_ms = now_ms + RETRY_MS;
        g_hash_table_iter_init(&at, p->parked);
        while (g_hash_table_iter_next(&at, &ino, &parked))
                if (retry_one(p->herald, herald_ino(ino), parked, now_ms))
                        g_hash_table_iter_remove(&at);
}

uint64_t herald_parking_due_ms(const struct herald_parking *p) {
        return g_hash_table_size(p->parked) > 0 ? p->due_ms : UINT64_MAX;
}
