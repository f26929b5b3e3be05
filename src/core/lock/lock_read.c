/* lock_read.c: looking at locks, and their bytes as part of the state.
 *
 *   version u8 = 1 · v claims · each, by inode, then leases by name; of a place held ones in order, then those that wait:
 *   u8 bits: 1 exclusive, 2 flock, 4 lease, 8 waits, 16 polite, 32 orphaned
 *   inode: v ino; lease: bytes name · v ttl · v kept
 *   v node · u64 incarnation · u64 owner · v seq · s pid · bytes program · s seconds · u32 nanoseconds
 *   [waits: v number] [range: v start · v end - start] */
#include "lock_internal.h"
#include "base/array.h"

#define LOCKS_VERSION 1u
enum { BIT_WRITE = 1, BIT_FLOCK = 2, BIT_LEASE = 4, BIT_WAITS = 8, BIT_POLITE = 16, BIT_ORPHANED = 32, BITS_ALL = 63 };
#define CLAIM_BYTES_MAX (1 + LIMIT_NAME + 2 + 10 * 7 + 16 + LIMIT_PROGRAM + 1 + 10 + 4)
static_assert(UINT64_C(1) * (LIMIT_LOCKS_MAX + 2 * LIMIT_LOCK_WAITS_MAX) * CLAIM_BYTES_MAX < LOCKS_ENCODED_MAX, "all locks can be encoded");

/* --- looking --- */

static struct lock_info info_of(const struct place *p, const struct claim *c) {
        struct lock_info i = {.what = p->name    ? LOCK_LEASE
                                      : c->flock ? LOCK_FLOCK
                                                 : LOCK_RANGE,
                              .write = c->write,
                              .ino = p->ino,
                              .start = c->start,
                              .end = c->end,
                              .name = p->name,
                              .owner = c->owner,
                              .pid = c->pid,
                              .since = c->since,
                              .number = c->number,
                              .seq = c->seq,
                              .kept = c->kept,
                              .ttl_ms = c->ttl_ms,
                              .orphaned = c->orphaned};
        memcpy(i.program, c->program, LIMIT_PROGRAM);
        return i;
}

typedef bool (*claim_fn)(void *ctx, const struct place *p, const struct claim *c);

static bool each_of(const struct claims *v, const struct place *p, claim_fn fn, void *ctx) {
        for (size_t i = 0; i < v->n; i++)
                if (!fn(ctx, p, &v->items[i]))
                        return false;
        return true;
}

static void each_claim(const struct locks *l, claim_fn fn, void *ctx) {
        struct places all = places_sorted(l);
        for (size_t i = 0; i < all.n; i++)
                if (!each_of(&all.items[i]->held, all.items[i], fn, ctx) || !each_of(&all.items[i]->waits, all.items[i], fn, ctx))
                        break;
        free(all.items);
}

struct telling {
        locks_fn fn;
        void *ctx;
};
static bool tell(void *ctx, const struct place *p, const struct claim *c) {
        const struct telling *t = ctx;
        struct lock_info info = info_of(p, c);
        return t->fn(t->ctx, &info);
}

void locks_each(const struct locks *l, locks_fn fn, void *ctx) {
        each_claim(l, tell, &(struct telling){fn, ctx});
}

void locks_each_lease(const struct locks *l, locks_fn fn, void *ctx) {
        struct telling t = {fn, ctx};
        for (size_t i = 0; i < l->leases.n; i++)
                if (!each_of(&l->leases.items[i]->held, l->leases.items[i], tell, &t))
                        return;
}

bool locks_conflict(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool write, uint64_t start, uint64_t end,
                    struct lock_info *ret) {
        const struct place *p = place_find(l, ino);
        const struct claim c = {.owner = *owner, .write = write, .start = start, .end = end};
        for (size_t i = 0; p && i < p->held.n; i++)
                if (claims_conflict(&p->held.items[i], &c)) {
                        *ret = info_of(p, &p->held.items[i]);
                        return true;
                }
        return false;
}

bool locks_oppose(const struct locks *l, uint64_t ino, const struct lock_owner *owner, uint32_t flags, uint64_t start, uint64_t end) {
        const struct place *p = place_find(l, ino);
        const struct claim c = {.owner = *owner, .write = flags & LOCK_EXCLUSIVE, .flock = flags & LOCK_WHOLE, .start = start, .end = end};
        for (size_t i = 0; p && i < p->held.n; i++)
                if (claims_conflict(&p->held.items[i], &c))
                        return true;
        return false;
}

bool locks_held(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool flock) {
        const struct place *p = place_find(l, ino);
        for (size_t i = 0; p && i < p->held.n; i++)
                if (p->held.items[i].flock == flock && owner_equal(&p->held.items[i].owner, owner))
                        return true;
        return false;
}

bool locks_cover(const struct locks *l, uint64_t ino, const struct lock_owner *owner, uint32_t flags, uint64_t start, uint64_t end) {
        const struct place *p = place_find(l, ino);
        const bool flock = flags & LOCK_WHOLE, write = flags & LOCK_EXCLUSIVE;
        uint64_t found = 0; /* bytes; one owner's ranges do not overlap */
        for (size_t i = 0; p && i < p->held.n; i++) {
                const struct claim *c = &p->held.items[i];
                if (c->flock != flock || (write && !c->write) || c->end < start || c->start > end || !owner_equal(&c->owner, owner))
                        continue;
                found += MIN_OF(c->end, end) - MAX_OF(c->start, start) + 1;
                if (found == end - start + 1) /* both wrap to 0 for the widest range */
                        return true;
        }
        return false;
}

size_t locks_count(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool flock) {
        const struct place *p = place_find(l, ino);
        size_t n = 0;
        for (size_t i = 0; p && i < p->held.n; i++)
                n += p->held.items[i].flock == flock && owner_equal(&p->held.items[i].owner, owner);
        return n;
}

size_t locks_growth(const struct locks *l, const struct lock_owner *owner, const struct op *op) {
        const struct place *p = place_find(l, op->lock.ino);
        const struct claim c = {.owner = *owner, .write = op->lock.flags & LOCK_EXCLUSIVE, .start = op->lock.start, .end = op->lock.end};
        if (!p || op->lock.flags & LOCK_WHOLE)
                return op->kind == OP_LOCK && !locks_held(l, op->lock.ino, owner, true);
        size_t growth = range_growth(p, &c, op->kind == OP_UNLOCK);
        return growth > SIZE_MAX / 2 ? 0 : growth;
}

static bool any_waits(const struct places *v, uint32_t node, uint64_t incarnation, uint64_t number) {
        for (size_t i = 0; i < v->n; i++)
                for (size_t j = 0; j < v->items[i]->waits.n; j++) {
                        const struct claim *c = &v->items[i]->waits.items[j];
                        if (c->number == number && owner_of_member(&c->owner, node, incarnation))
                                return true;
                }
        return false;
}

bool locks_waits(const struct locks *l, uint32_t node, uint64_t incarnation, uint64_t number) {
        return any_waits(&l->waiting, node, incarnation, number) || any_waits(&l->leases, node, incarnation, number);
}

/* --- members --- */

struct member_name {
        uint32_t node;
        uint64_t incarnation;
};
struct members {
        struct member_name *items; /* sorted */
        size_t n, cap;
};

static bool add_member(void *ctx, const struct place *p, const struct claim *c) {
        struct members *m = ctx;
        size_t low = 0, high = m->n;
        if (c->orphaned)
                return true; /* it is known to be gone */
        (void)p;
        while (low < high) {
                size_t mid = (low + high) / 2;
                const struct member_name *x = &m->items[mid];
                if (x->node < c->owner.node || (x->node == c->owner.node && x->incarnation < c->owner.incarnation))
                        low = mid + 1;
                else
                        high = mid;
        }
        if (low < m->n && owner_of_member(&c->owner, m->items[low].node, m->items[low].incarnation))
                return true;
        ARRAY_GROW(m->items, m->n, m->cap, 8);
        memmove(&m->items[low + 1], &m->items[low], (m->n - low) * sizeof(*m->items));
        m->items[low] = (struct member_name){c->owner.node, c->owner.incarnation};
        m->n++;
        return true;
}

void locks_each_member(const struct locks *l, locks_member_fn fn, void *ctx) {
        struct members m = {0};
        each_claim(l, add_member, &m);
        for (size_t i = 0; i < m.n; i++)
                if (!fn(ctx, m.items[i].node, m.items[i].incarnation))
                        break;
        free(m.items);
}

/* --- bytes --- */

static bool encode_claim(void *ctx, const struct place *p, const struct claim *c) {
        struct enc *e = ctx;
        enc_u8(e, (uint8_t)((c->write ? BIT_WRITE : 0) | (c->flock ? BIT_FLOCK : 0) | (p->name ? BIT_LEASE : 0) |
                            (c->number ? BIT_WAITS : 0) | (c->polite ? BIT_POLITE : 0) | (c->orphaned ? BIT_ORPHANED : 0)));
        if (p->name) {
                enc_text(e, p->name);
                enc_varint(e, c->ttl_ms);
                enc_varint(e, c->kept);
        } else {
                enc_varint(e, p->ino);
        }
        enc_varint(e, c->owner.node);
        enc_u64(e, c->owner.incarnation);
        enc_u64(e, c->owner.owner);
        enc_varint(e, c->seq);
        enc_svarint(e, c->pid);
        enc_bytes(e, c->program, strnlen(c->program, LIMIT_PROGRAM));
        enc_timestamp(e, c->since);
        if (c->number)
                enc_varint(e, c->number);
        if (!p->name && !c->flock) {
                enc_varint(e, c->start);
                enc_varint(e, c->end - c->start);
        }
        return !e->err;
}

errint_t locks_encode(const struct locks *l, struct enc *e) {
        const struct locks_usage *u = &l->usage;
        enc_u8(e, LOCKS_VERSION);
        enc_varint(e, u->ranges + u->flocks + u->leases + u->waits);
        each_claim(l, encode_claim, e);
        return e->err;
}

struct decoded {
        struct claim c;
        uint64_t ino;
        const char *name;
        size_t name_len;
};

static void decode_owner(struct dec *d, struct claim *c) {
        size_t len = 0;
        uint64_t node = dec_varint(d);
        c->owner = (struct lock_owner){.node = (uint32_t)node, .incarnation = dec_u64(d), .owner = dec_u64(d)};
        c->seq = dec_varint(d);
        int64_t pid = dec_svarint(d);
        c->pid = (int32_t)pid;
        const uint8_t *program = dec_bytes(d, LIMIT_PROGRAM, &len);
        if (len > 0)
                memcpy(c->program, program, len);
        c->since = dec_timestamp(d);
        if (node > UINT32_MAX || pid < INT32_MIN || pid > INT32_MAX || strnlen(c->program, LIMIT_PROGRAM) != len ||
            c->since.nsec > NSEC_MAX)
                dec_fail(d);
}

static bool decode_claim(struct dec *d, struct decoded *ret) {
        struct decoded x = {.c.end = UINT64_MAX};
        uint8_t bits = dec_u8(d);
        bool lease = bits & BIT_LEASE;
        x.c.write = bits & BIT_WRITE;
        x.c.flock = bits & BIT_FLOCK;
        x.c.polite = bits & BIT_POLITE;
        x.c.orphaned = bits & BIT_ORPHANED;
        if (lease) {
                x.name = (const char *)dec_bytes(d, LIMIT_NAME, &x.name_len);
                x.c.ttl_ms = dec_varint(d);
                x.c.kept = dec_varint(d);
        } else {
                x.ino = dec_varint(d);
        }
        decode_owner(d, &x.c);
        if (bits & BIT_WAITS && (x.c.number = dec_varint(d)) == 0)
                dec_fail(d);
        if (!lease && !x.c.flock) {
                x.c.start = dec_varint(d);
                uint64_t more = dec_varint(d);
                if (more > UINT64_MAX - x.c.start)
                        dec_fail(d);
                x.c.end = x.c.start + more;
        }
        bool sound = bits <= BITS_ALL && (lease ? op_name_valid(x.name, x.name_len) && x.c.write && !x.c.flock : x.ino != 0) &&
                     (lease || !x.c.orphaned) && (x.c.number || !x.c.polite);
        if (d->err || !sound) {
                dec_fail(d);
                return false;
        }
        *ret = x;
        return true;
}

/* Places come in their order, and in each the claims in theirs. */
static bool decoded_add(struct locks *l, struct place **at, const struct decoded *x) {
        struct place *p = *at;
        bool same =
                p && (x->name ? p->name && strlen(p->name) == x->name_len && memcmp(p->name, x->name, x->name_len) == 0 : p->ino == x->ino);
        if (!same) {
                bool there = x->name ? lease_find(l, x->name, x->name_len) != NULL : place_find(l, x->ino) != NULL;
                if (there || (!x->name && p && (p->name || p->ino > x->ino)))
                        return false;
                p = *at = x->name ? lease_get(l, x->name, x->name_len) : place_get(l, x->ino);
                if (x->name && l->leases.items[l->leases.n - 1] != p)
                        return false;
        }
        if (x->c.number) {
                if (p->waits.n > 0 && p->waits.items[p->waits.n - 1].seq >= x->c.seq)
                        return false;
                claim_queue(l, p, &x->c);
                return true;
        }
        if (p->waits.n > 0 || (p->held.n > 0 && (p->name || claim_cmp(&p->held.items[p->held.n - 1], &x->c) >= 0)))
                return false;
        claim_hold(l, p, &x->c);
        return true;
}

errint_t locks_decode(const void *bytes, size_t n, struct locks **ret) {
        CLEANUP(locks_freep) struct locks *l = locks_new();
        struct place *p = NULL;
        struct decoded x;
        struct dec d;
        dec_init(&d, bytes, n);
        if (dec_u8(&d) != LOCKS_VERSION)
                dec_fail(&d);
        uint64_t count = dec_varint(&d);
        if (count > n) /* each takes more than a byte */
                dec_fail(&d);
        for (uint64_t i = 0; i < count && !d.err; i++)
                if (decode_claim(&d, &x) && !decoded_add(l, &p, &x))
                        dec_fail(&d);
        errint_t r = dec_finish(&d);
        if (r < 0)
                return r;
        *ret = steal_pointer(&l);
        return 0;
}
