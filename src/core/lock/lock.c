/* lock.c: what operations do to locks; see core/lock.h. Each decides first and changes then. */
#include "lock_internal.h"
#include "core/mapping_claim.h"

#define DEADLOCK_OWNERS 256u /* beyond it the search gives up and the request waits */

/* --- what the kinds share --- */

static struct claim claim_of(const struct lock_apply *a) {
        const struct op *op = a->op;
        struct claim c = {.owner = {.node = op->origin.node, .incarnation = op->origin.incarnation},
                          .end = UINT64_MAX,
                          .seq = a->seq,
                          .since = op->time,
                          .pid = op->caller.pid,
                          .write = true};
        memcpy(c.program, op->caller.program, LIMIT_PROGRAM);
        return c;
}

static struct claim lock_claim(const struct lock_apply *a) {
        const struct op *op = a->op;
        struct claim c = claim_of(a);
        c.owner.owner = op->lock.owner;
        c.start = op->lock.start;
        c.end = op->lock.end;
        c.write = (op->lock.flags & LOCK_EXCLUSIVE) != 0;
        c.flock = (op->lock.flags & LOCK_WHOLE) != 0;
        return c;
}

static void event(struct lock_apply *a, enum lock_event_kind kind, const struct place *p, const struct claim *c, uint64_t number) {
        change_set_lock(a->changes, &(struct lock_event){.kind = kind,
                                                         .flock = c->flock,
                                                         .node = c->owner.node,
                                                         .incarnation = c->owner.incarnation,
                                                         .number = number,
                                                         .owner = c->owner.owner,
                                                         .ino = p->ino,
                                                         .token = p->name && kind == LOCK_GRANTED ? a->seq : c->seq});
}

static bool room_for(const struct lock_apply *a, size_t growth) {
        const struct locks_usage *u = &a->l->usage;
        if (growth == 0 || growth > SIZE_MAX / 2) /* none, or fewer than before */
                return true;
        if (u->ranges + u->flocks + u->leases + growth <= a->settings->locks_max)
                return true;
        a->changes->limit = "locks_max";
        return false;
}

static const struct claim *held_against(const struct place *p, const struct claim *c) {
        for (size_t i = 0; i < p->held.n; i++) {
                const struct claim *x = &p->held.items[i];
                if (!x->flock && !c->flock && x->start > c->end)
                        break; /* flocks, which lie behind, are none of a range's business */
                if (claims_conflict(x, c))
                        return x;
        }
        return NULL;
}

static bool waits_before(const struct place *p, const struct claim *c, size_t n) {
        for (size_t i = 0; i < n; i++)
                if (claims_conflict(&p->waits.items[i], c))
                        return true;
        return false;
}

static bool own_flock(const struct place *p, const struct lock_owner *owner, size_t *ret) {
        for (size_t i = p->held.n; i-- > 0 && p->held.items[i].flock;)
                if (owner_equal(&p->held.items[i].owner, owner)) {
                        *ret = i;
                        return true;
                }
        return false;
}

/* The claim becomes a lock. */
static void take(struct lock_apply *a, struct place *p, const struct claim *c) {
        struct claim held = *c;
        held.number = 0;
        held.polite = false;
        held.seq = a->seq;
        if (p->name) {
                held.kept = a->seq;
                claim_hold(a->l, p, &held);
        } else if (c->flock) {
                claim_hold(a->l, p, &held);
        } else {
                (void)range_set(a->l, p, &held, false);
        }
}

/* Who waits and can have it now has it, in the order in which they came. A grant can make way for another one before it in the line: an
 * owner whose own lock becomes a weaker one. */
static void grant(struct lock_apply *a, struct place *p) {
        for (bool again = true; again;) {
                again = false;
                for (size_t i = 0; i < p->waits.n;) {
                        struct claim c = p->waits.items[i];
                        size_t own = 0;
                        if (held_against(p, &c) || (c.polite && waits_before(p, &c, i))) {
                                i++;
                                continue;
                        }
                        claim_unqueue(a->l, p, i);
                        if (c.flock && own_flock(p, &c.owner, &own)) /* another request of this open file was faster */
                                claim_drop(a->l, p, own);
                        take(a, p, &c);
                        event(a, LOCK_GRANTED, p, &c, c.number);
                        again = true;
                }
        }
}

static void freed(struct lock_apply *a, struct place *p) {
        grant(a, p);
        place_settle(a->l, p);
}

static errint_t queue(struct lock_apply *a, struct place *p, struct claim *c) {
        if (a->l->usage.waits >= a->settings->lock_waits_max)
                a->changes->limit = "lock_waits_max";
        if (a->l->usage.waits >= a->settings->lock_waits_max || a->op->origin.number == 0)
                return -ENOLCK;
        c->number = a->result.offset = a->op->origin.number;
        claim_queue(a->l, p, c);
        return 0;
}

/* --- who waits for whom: ranges alone, as on Linux --- */

struct search {
        struct lock_owner owners[DEADLOCK_OWNERS]; /* who would have to let go first */
        size_t n;
};

/* true: `self` is among those who hold against c. */
static bool search_add(struct search *s, const struct place *p, const struct claim *c, const struct lock_owner *self) {
        for (size_t i = 0; i < p->held.n; i++) {
                const struct claim *x = &p->held.items[i];
                if (x->flock || x->start > c->end)
                        break;
                if (!claims_conflict(x, c))
                        continue;
                if (owner_equal(&x->owner, self))
                        return true;
                size_t known = 0;
                while (known < s->n && !owner_equal(&s->owners[known], &x->owner))
                        known++;
                if (known == s->n && s->n < DEADLOCK_OWNERS)
                        s->owners[s->n++] = x->owner;
        }
        return false;
}

static bool deadlock(const struct locks *l, const struct place *p, const struct claim *c) {
        struct search s = {.n = 0};
        (void)search_add(&s, p, c, &c->owner); /* nobody holds against himself */
        for (size_t i = 0; i < s.n; i++) {
                const struct lock_owner owner = s.owners[i];
                for (size_t j = 0; j < l->waiting.n; j++) {
                        const struct place *w = l->waiting.items[j];
                        for (size_t k = 0; k < w->waits.n; k++) {
                                const struct claim *x = &w->waits.items[k];
                                if (!x->flock && owner_equal(&x->owner, &owner) && search_add(&s, w, x, &c->owner))
                                        return true;
                        }
                }
        }
        return false;
}

/* Does its process hold any lock? Then who waits before it may wait for that one, and it must not wait for them. */
static bool holds_any(const struct locks *l, const struct claim *c) {
        for (uint32_t i = 0; i < l->files.cap; i++) {
                const struct place *p = l->files.slots[i];
                for (size_t j = 0; p && j < p->held.n; j++) {
                        const struct claim *x = &p->held.items[j];
                        if (owner_of_member(&x->owner, c->owner.node, c->owner.incarnation) && x->pid == c->pid)
                                return true;
                }
        }
        return false;
}

/* --- files --- */

static errint_t lock_or_wait(struct lock_apply *a, struct place *p, struct claim *c, size_t growth) {
        bool wait = a->op->lock.flags & LOCK_WAIT;
        bool held = held_against(p, c) != NULL;
        c->polite = wait && !holds_any(a->l, c);
        if (held || (c->polite && waits_before(p, c, p->waits.n))) {
                if (a->op->lock.owner == MAPPING_OWNER)
                        a->changes->refused_claim = a->op->lock.ino;
                if (!wait)
                        return -EAGAIN;
                if (held && !c->flock && deadlock(a->l, p, c))
                        return -EDEADLK;
                return queue(a, p, c);
        }
        if (!room_for(a, growth))
                return -ENOLCK;
        take(a, p, c);
        a->changes->locked = p->ino;
        return 0;
}

static errint_t apply_lock(struct lock_apply *a) {
        struct claim c = lock_claim(a);
        struct place *p = place_get(a->l, a->op->lock.ino);
        size_t own = 0, growth = c.flock ? 1 : range_growth(p, &c, false);
        if (c.flock && own_flock(p, &c.owner, &own)) {
                if (p->held.items[own].write == c.write)
                        return 0;
                claim_drop(a->l, p, own); /* a conversion gives the old one up first, as flock(2) says */
                growth = 0;
        }
        errint_t r = lock_or_wait(a, p, &c, growth);
        grant(a, p); /* what it held before may have become less */
        place_settle(a->l, p);
        return r;
}

static errint_t apply_unlock(struct lock_apply *a) {
        struct claim c = lock_claim(a);
        struct place *p = place_find(a->l, a->op->unlock.ino);
        size_t own = 0;
        if (!p)
                return 0;
        if (c.flock) {
                if (!own_flock(p, &c.owner, &own))
                        return 0;
                claim_drop(a->l, p, own);
        } else {
                if (!room_for(a, range_growth(p, &c, true)))
                        return -ENOLCK;
                if (!range_set(a->l, p, &c, true))
                        return 0;
        }
        freed(a, p);
        return 0;
}

/* --- waits --- */

static bool wait_find(const struct places *v, uint32_t node, uint64_t incarnation, uint64_t number, struct place **ret, size_t *ret_at) {
        for (size_t i = 0; i < v->n; i++)
                for (size_t j = 0; j < v->items[i]->waits.n; j++) {
                        const struct claim *c = &v->items[i]->waits.items[j];
                        if (c->number != number || !owner_of_member(&c->owner, node, incarnation))
                                continue;
                        *ret = v->items[i];
                        *ret_at = j;
                        return true;
                }
        return false;
}

static errint_t apply_withdraw(struct lock_apply *a) {
        const struct op *op = a->op;
        struct place *p = NULL;
        size_t at = 0;
        if (op->withdraw.number == 0 ||
            (!wait_find(&a->l->waiting, op->origin.node, op->origin.incarnation, op->withdraw.number, &p, &at) &&
             !wait_find(&a->l->leases, op->origin.node, op->origin.incarnation, op->withdraw.number, &p, &at)))
                return -ENOENT;
        claim_unqueue(a->l, p, at);
        freed(a, p); /* others may have waited behind it */
        return 0;
}

/* --- members --- */

static void gone_from(struct lock_apply *a, struct place *p, uint32_t node, uint64_t incarnation) {
        bool changed = false;
        for (size_t i = 0; i < p->held.n;) {
                struct claim *c = &p->held.items[i], was = *c, now = *c;
                if (!owner_of_member(&c->owner, node, incarnation)) {
                        i++;
                        continue;
                }
                changed = true;
                if (p->name && c->ttl_ms > 0) { /* its holder may still rely on it, until its time is over */
                        now.orphaned = true;
                        claim_change(a->l, p, c, &now);
                        i++;
                        continue;
                }
                claim_drop(a->l, p, i);
                event(a, LOCK_LOST, p, &was, 0);
        }
        for (size_t i = 0; i < p->waits.n;) {
                struct claim was = p->waits.items[i];
                if (!owner_of_member(&was.owner, node, incarnation)) {
                        i++;
                        continue;
                }
                changed = true;
                claim_unqueue(a->l, p, i);
                event(a, LOCK_LOST, p, &was, was.number);
        }
        if (changed)
                freed(a, p);
}

static errint_t apply_member_gone(struct lock_apply *a) {
        const struct op *op = a->op;
        if (op->member_gone.epoch != a->epoch) /* it may be back: whoever it was that saw it missing does not know */
                return -ESTALE;
        struct places all = places_sorted(a->l);
        for (size_t i = 0; i < all.n; i++)
                gone_from(a, all.items[i], op->member_gone.node, op->member_gone.incarnation);
        free(all.items);
        return 0;
}

/* --- leases --- */

static errint_t apply_lease_take(struct lock_apply *a) {
        const struct op *op = a->op;
        struct claim c = claim_of(a);
        struct place *p = lease_get(a->l, op->lease_take.name.text, op->lease_take.name.len);
        errint_t r = 0;
        c.owner.owner = op->lease_take.owner;
        c.ttl_ms = op->lease_take.ttl_ms;
        if (p->held.n > 0 && owner_equal(&p->held.items[0].owner, &c.owner)) {
                struct claim now = p->held.items[0];
                now.ttl_ms = c.ttl_ms;
                now.kept = a->seq;
                now.orphaned = false;
                claim_change(a->l, p, &p->held.items[0], &now);
                a->result.ino = now.seq;
        } else if (p->held.n > 0) {
                r = op->lease_take.flags & LOCK_WAIT ? queue(a, p, &c) : -EAGAIN;
        } else if (!room_for(a, 1)) {
                r = -ENOLCK;
        } else {
                take(a, p, &c);
                a->result.ino = a->seq;
        }
        place_settle(a->l, p);
        return r;
}

static struct place *lease_of_token(const struct lock_apply *a) {
        struct place *p = lease_find(a->l, a->op->lease_keep.name.text, a->op->lease_keep.name.len);
        return p && p->held.n > 0 && p->held.items[0].seq == a->op->lease_keep.token ? p : NULL;
}

/* Who knows the token may keep it, also from another incarnation of the daemon: the lease is its own then. */
static errint_t apply_lease_keep(struct lock_apply *a) {
        const struct op *op = a->op;
        struct place *p = lease_of_token(a);
        if (!p)
                return -ESTALE;
        struct claim now = p->held.items[0];
        now.owner.node = op->origin.node;
        now.owner.incarnation = op->origin.incarnation;
        now.kept = a->seq;
        now.orphaned = false;
        claim_change(a->l, p, &p->held.items[0], &now);
        a->result.ino = now.seq;
        return 0;
}

static errint_t apply_lease_drop(struct lock_apply *a) {
        struct place *p = lease_of_token(a);
        uint64_t kept = a->op->lease_drop.kept;
        if (!p || (kept != 0 && p->held.items[0].kept > kept))
                return -ESTALE;
        struct claim was = p->held.items[0];
        claim_drop(a->l, p, 0);
        if (kept != 0)
                event(a, LOCK_LOST, p, &was, 0);
        freed(a, p);
        return 0;
}

/* --- by kind --- */

static errint_t apply_kind(struct lock_apply *a) {
        switch (a->op->kind) {
        case OP_LOCK:
                a->result.ino = a->op->lock.ino;
                return apply_lock(a);
        case OP_UNLOCK:
                a->result.ino = a->op->unlock.ino;
                return apply_unlock(a);
        case OP_WITHDRAW:
                return apply_withdraw(a);
        case OP_MEMBER_GONE:
                return apply_member_gone(a);
        case OP_LEASE_TAKE:
                return apply_lease_take(a);
        case OP_LEASE_KEEP:
                return apply_lease_keep(a);
        case OP_LEASE_DROP:
                return apply_lease_drop(a);
        default:
                return -EINVAL;
        }
}

void locks_apply(struct locks *l, const struct op *op, uint64_t epoch, uint64_t seq, const struct settings *settings,
                 struct change_set *changes, struct op_result *ret) {
        struct lock_apply a = {.l = l, .op = op, .settings = settings, .epoch = epoch, .seq = seq, .changes = changes};
        errint_t r = op_check(op);
        if (r == 0)
                r = apply_kind(&a);
        a.result.error = r;
        if (r < 0)
                a.result.ino = a.result.offset = 0;
        *ret = a.result;
}
