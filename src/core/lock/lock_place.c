/* lock_place.c: places and their claims: finding, ordering, counting, digest. */
#include "lock_internal.h"
#include "base/array.h"

#include <stdlib.h>

/* --- places --- */

static bool place_is(const void *object, const void *key) {
        return ((const struct place *)object)->ino == *(const uint64_t *)key;
}

static uint32_t ino_hash(uint64_t ino) {
        return (uint32_t)hash_mix(ino);
}

struct place *place_find(const struct locks *l, uint64_t ino) {
        return ptrtab_find(&l->files, ino_hash(ino), place_is, &ino);
}

struct place *place_get(struct locks *l, uint64_t ino) {
        struct place *p = place_find(l, ino);
        if (p)
                return p;
        p = NEW(struct place);
        p->ino = ino;
        ptrtab_insert(&l->files, ino_hash(ino), p);
        return p;
}

static void places_insert(struct places *v, size_t at, struct place *p) {
        ARRAY_GROW(v->items, v->n, v->cap, 8);
        memmove(&v->items[at + 1], &v->items[at], (v->n - at) * sizeof(*v->items));
        v->items[at] = p;
        v->n++;
}

static void places_remove(struct places *v, size_t at) {
        v->n--;
        memmove(&v->items[at], &v->items[at + 1], (v->n - at) * sizeof(*v->items));
}

static int name_cmp(const char *a, const char *b, size_t b_len) {
        size_t a_len = strlen(a);
        int c = memcmp(a, b, MIN_OF(a_len, b_len));
        return c ? c : a_len < b_len ? -1 : a_len > b_len;
}

/* Where the name is, or would go. */
static size_t lease_index(const struct locks *l, const char *name, size_t len) {
        size_t low = 0, high = l->leases.n;
        while (low < high) {
                size_t mid = (low + high) / 2;
                if (name_cmp(l->leases.items[mid]->name, name, len) < 0)
                        low = mid + 1;
                else
                        high = mid;
        }
        return low;
}

struct place *lease_find(const struct locks *l, const char *name, size_t len) {
        size_t i = lease_index(l, name, len);
        return i < l->leases.n && name_cmp(l->leases.items[i]->name, name, len) == 0 ? l->leases.items[i] : NULL;
}

struct place *lease_get(struct locks *l, const char *name, size_t len) {
        struct place *p = lease_find(l, name, len);
        if (p)
                return p;
        p = NEW(struct place);
        p->name = xmalloc(len + 1);
        memcpy(p->name, name, len);
        p->name[len] = '\0';
        places_insert(&l->leases, lease_index(l, name, len), p);
        return p;
}

static size_t waiting_index(const struct locks *l, uint64_t ino) {
        size_t low = 0, high = l->waiting.n;
        while (low < high) {
                size_t mid = (low + high) / 2;
                if (l->waiting.items[mid]->ino < ino)
                        low = mid + 1;
                else
                        high = mid;
        }
        return low;
}

static void place_free(struct place *p) {
        free(p->held.items);
        free(p->waits.items);
        free(p->name);
        free(p);
}

void place_settle(struct locks *l, struct place *p) {
        if (p->held.n + p->waits.n > 0)
                return;
        if (p->name)
                places_remove(&l->leases, lease_index(l, p->name, strlen(p->name)));
        else
                ptrtab_remove(&l->files, ino_hash(p->ino), p);
        place_free(p);
}

static int place_cmp(const void *a, const void *b) {
        const struct place *x = *(struct place *const *)a, *y = *(struct place *const *)b;
        return x->ino < y->ino ? -1 : x->ino > y->ino;
}

struct places places_sorted(const struct locks *l) {
        struct places v = {.cap = l->files.n + l->leases.n + 1};
        v.items = xmalloc(v.cap * sizeof(*v.items));
        for (uint32_t i = 0; i < l->files.cap; i++)
                if (l->files.slots[i])
                        v.items[v.n++] = l->files.slots[i];
        qsort(v.items, v.n, sizeof(*v.items), place_cmp);
        if (l->leases.n > 0)
                memcpy(v.items + v.n, l->leases.items, l->leases.n * sizeof(*v.items));
        v.n += l->leases.n;
        return v;
}

/* --- claims --- */

/* Ranges before flocks, by where they begin. An owner has no two that begin at the same place, and one flock. */
int claim_cmp(const struct claim *a, const struct claim *b) {
        if (a->flock != b->flock)
                return a->flock ? 1 : -1;
        if (a->start != b->start)
                return a->start < b->start ? -1 : 1;
        if (a->owner.node != b->owner.node)
                return a->owner.node < b->owner.node ? -1 : 1;
        if (a->owner.incarnation != b->owner.incarnation)
                return a->owner.incarnation < b->owner.incarnation ? -1 : 1;
        return a->owner.owner < b->owner.owner ? -1 : a->owner.owner > b->owner.owner;
}

/* 'K', then little-endian: u64 ino (a lease: 0) · u64 node incarnation owner start end seq number ttl kept · u64 seconds, u32 nanoseconds ·
 * u32 pid · 16 bytes program · u8 bits; a lease: chained with its name. */
struct hash128 claim_digest(const struct place *p, const struct claim *c) {
        uint8_t bytes[1 + 11 * 8 + 4 + 4 + LIMIT_PROGRAM + 1] = {'K'}, *at = bytes + 1;
        const uint64_t numbers[] = {p->ino,    c->owner.node, c->owner.incarnation,  c->owner.owner, c->start, c->end, c->seq, c->number,
                                    c->ttl_ms, c->kept,       (uint64_t)c->since.sec};
        for (size_t i = 0; i < ARRAY_LEN(numbers); i++, at += 8)
                le_put(at, numbers[i], 8);
        le_put(at, c->since.nsec, 4);
        le_put(at + 4, (uint32_t)c->pid, 4);
        memcpy(at + 8, c->program, LIMIT_PROGRAM);
        at[8 + LIMIT_PROGRAM] = (uint8_t)(c->write | c->flock << 1 | c->polite << 2 | c->orphaned << 3);
        struct hash128 h = hash128_of(bytes, sizeof(bytes));
        return p->name ? hash128_chain(h, p->name, strlen(p->name)) : h;
}

static void count(struct locks *l, const struct place *p, const struct claim *c, size_t one) {
        *(c->number ? &l->usage.waits : p->name ? &l->usage.leases : c->flock ? &l->usage.flocks : &l->usage.ranges) += one;
}

static void claims_insert(struct claims *v, size_t at, const struct claim *c) {
        ARRAY_GROW(v->items, v->n, v->cap, 1);
        memmove(&v->items[at + 1], &v->items[at], (v->n - at) * sizeof(*v->items));
        v->items[at] = *c;
        v->n++;
}

static void claims_remove(struct claims *v, size_t at) {
        v->n--;
        memmove(&v->items[at], &v->items[at + 1], (v->n - at) * sizeof(*v->items));
        if (v->n == 0) {
                free(v->items);
                *v = (struct claims){0};
        }
}

static void came(struct locks *l, const struct place *p, const struct claim *c) {
        l->digest = hash128_add(l->digest, claim_digest(p, c));
        count(l, p, c, 1);
}

static void went(struct locks *l, const struct place *p, const struct claim *c) {
        l->digest = hash128_sub(l->digest, claim_digest(p, c));
        count(l, p, c, SIZE_MAX); /* one less */
}

void claim_hold(struct locks *l, struct place *p, const struct claim *c) {
        size_t low = 0, high = p->held.n;
        while (low < high) {
                size_t mid = (low + high) / 2;
                if (claim_cmp(&p->held.items[mid], c) < 0)
                        low = mid + 1;
                else
                        high = mid;
        }
        PRE(c->number == 0 && (low == p->held.n || claim_cmp(&p->held.items[low], c) != 0));
        claims_insert(&p->held, low, c);
        came(l, p, c);
}

void claim_queue(struct locks *l, struct place *p, const struct claim *c) {
        PRE(c->number != 0);
        if (!p->name && p->waits.n == 0)
                places_insert(&l->waiting, waiting_index(l, p->ino), p);
        claims_insert(&p->waits, p->waits.n, c);
        came(l, p, c);
}

void claim_drop(struct locks *l, struct place *p, size_t i) {
        went(l, p, &p->held.items[i]);
        claims_remove(&p->held, i);
}

void claim_unqueue(struct locks *l, struct place *p, size_t i) {
        went(l, p, &p->waits.items[i]);
        claims_remove(&p->waits, i);
        if (!p->name && p->waits.n == 0)
                places_remove(&l->waiting, waiting_index(l, p->ino));
}

void claim_change(struct locks *l, const struct place *p, struct claim *c, const struct claim *to) {
        went(l, p, c);
        *c = *to;
        came(l, p, c);
}

/* --- the whole --- */

struct locks *locks_new(void) {
        return NEW(struct locks);
}

void locks_free(struct locks *l) {
        if (!l)
                return;
        for (uint32_t i = 0; i < l->files.cap; i++)
                if (l->files.slots[i])
                        place_free(l->files.slots[i]);
        for (size_t i = 0; i < l->leases.n; i++)
                place_free(l->leases.items[i]);
        ptrtab_done(&l->files);
        free(l->leases.items);
        free(l->waiting.items);
        free(l);
}

struct hash128 locks_digest(const struct locks *l) {
        return l->digest;
}

struct hash128 locks_digest_recompute(const struct locks *l) {
        struct hash128 sum = {0};
        struct places all = places_sorted(l);
        for (size_t i = 0; i < all.n; i++) {
                const struct place *p = all.items[i];
                for (size_t j = 0; j < p->held.n; j++)
                        sum = hash128_add(sum, claim_digest(p, &p->held.items[j]));
                for (size_t j = 0; j < p->waits.n; j++)
                        sum = hash128_add(sum, claim_digest(p, &p->waits.items[j]));
        }
        free(all.items);
        return sum;
}

bool locks_empty(const struct locks *l) {
        return l->files.n == 0 && l->leases.n == 0;
}

void locks_usage(const struct locks *l, struct locks_usage *ret) {
        *ret = l->usage;
}
