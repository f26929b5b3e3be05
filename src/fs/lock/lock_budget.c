/* lock_budget.c: see lock_budget.h. */
#include "lock_budget.h"

#include <glib.h>
#include <pthread.h>

#define RANGE_GROWTH_MAX UINT64_C(2) /* a lock in the middle of another makes three out of one */

/* The locks of one owner on one file. */
struct lock_account {
        uint64_t ino;
        struct lock_owner owner;
        bool flock;
        uint32_t uid; /* the first user other than root who acted as this owner */
        uint64_t held;
        unsigned pending_locks, pending_unlocks;
};

struct lock_budget {
        struct budget *budget;
        pthread_mutex_t lock; /* guards the rest */
        GHashTable *accounts; /* a set */
        uint64_t reserved;    /* locks of all reservations */
};

static guint account_hash(gconstpointer p) {
        const struct lock_account *a = p;
        return g_int64_hash(&a->ino) ^ g_int64_hash(&a->owner.owner);
}

static gboolean account_equal(gconstpointer p, gconstpointer q) {
        const struct lock_account *a = p;
        const struct lock_account *b = q;
        return a->ino == b->ino && a->owner.owner == b->owner.owner && a->flock == b->flock;
}

struct lock_budget *lock_budget_new(struct budget *budget) {
        struct lock_budget *l = NEW(struct lock_budget);
        l->budget = budget;
        (void)pthread_mutex_init(&l->lock, NULL);
        l->accounts = g_hash_table_new_full(account_hash, account_equal, free, NULL);
        return l;
}

void lock_budget_free(struct lock_budget *l) {
        GHashTableIter iter;
        gpointer key = NULL;
        if (!l)
                return;
        g_hash_table_iter_init(&iter, l->accounts);
        while (g_hash_table_iter_next(&iter, &key, NULL)) {
                const struct lock_account *a = key;
                budget_adjust(l->budget, BUDGET_LOCKS, a->uid, a->held, 0);
        }
        g_hash_table_destroy(l->accounts);
        (void)pthread_mutex_destroy(&l->lock);
        free(l);
}

static struct lock_account *account_find(struct lock_budget *l, uint64_t ino, uint64_t owner,
                                         bool flock) {
        struct lock_account key = {.ino = ino, .owner.owner = owner, .flock = flock};
        return g_hash_table_lookup(l->accounts, &key);
}

static bool account_is_unused(const struct lock_account *a) {
        return a->held == 0 && a->pending_locks == 0 && a->pending_unlocks == 0;
}

static void account_recount(struct lock_budget *l, const struct state *s, struct lock_account *a) {
        uint64_t held = locks_count(s->locks, a->ino, &a->owner, a->flock);
        budget_adjust(l->budget, BUDGET_LOCKS, a->uid, a->held, held);
        a->held = held;
}

/* The most locks that the request can add, whatever its owner holds by then. */
static uint64_t growth_max(const struct op *op) {
        bool can_split = op->lock.start > 0 && op->lock.end < INT64_MAX;
        return (uint64_t)(op->kind == OP_LOCK) + (uint64_t)can_split;
}

static errint_t reserve(struct lock_budget *l, const struct state *s, struct lock_account *a,
                        const struct op *op, struct lock_reservation *ret) {
        const struct settings *settings = tree_settings(s->tree);
        struct locks_usage u;
        locks_usage(s->locks, &u);
        /* Waiting requests are granted without regard to locks_max, so they count already. */
        uint64_t promised = MAX_OF(l->reserved, RANGE_GROWTH_MAX * u.waits);
        struct budget_pool locks = {BUDGET_LOCKS, settings->locks_max,
                                    u.ranges + u.flocks + u.leases + promised};
        struct budget_pool waits = {BUDGET_LOCK_WAITS, settings->lock_waits_max, u.waits};
        struct lock_reservation t = {
                .account = a, .locks = growth_max(op), .unlock = op->kind == OP_UNLOCK};

        bool fits = budget_take(l->budget, locks, a->uid, t.locks);
        if (!fits) {
                /* At the limit, converting and unlocking must still work. The exact growth is
                 * known unless another request of this owner comes first. */
                bool exact = a->pending_locks == 0 && (t.unlock || a->pending_unlocks == 0);
                t.locks = locks_growth(s->locks, &a->owner, op);
                if (!exact || !budget_take(l->budget, locks, a->uid, t.locks))
                        return budget_refuse(l->budget, BUDGET_LOCKS, a->uid);
        }
        if (op->lock.flags & LOCK_WAIT) {
                t.must_not_wait = !fits || !budget_take(l->budget, waits, a->uid, 1);
                t.waits = t.must_not_wait ? 0 : 1;
                t.exhausted = fits ? BUDGET_LOCK_WAITS : BUDGET_LOCKS;
        }
        ++*(t.unlock ? &a->pending_unlocks : &a->pending_locks);
        l->reserved += t.locks;
        *ret = t;
        return 0;
}

errint_t lock_budget_admit(struct lock_budget *l, const struct state *s,
                           const struct lock_owner *owner, const struct op *op,
                           struct lock_reservation *ret) {
        if (op->caller.uid == 0) {
                *ret = (struct lock_reservation){0};
                return 0;
        }
        bool flock = op->lock.flags & LOCK_WHOLE;
        (void)pthread_mutex_lock(&l->lock);
        struct lock_account *a = account_find(l, op->lock.ino, owner->owner, flock);
        if (!a) {
                a = NEW(struct lock_account);
                *a = (struct lock_account){.ino = op->lock.ino,
                                           .owner = *owner,
                                           .flock = flock,
                                           .uid = op->caller.uid};
                (void)g_hash_table_add(l->accounts, a);
        }
        a->owner = *owner; /* the node's incarnation may have changed */
        errint_t r = reserve(l, s, a, op, ret);
        if (account_is_unused(a))
                (void)g_hash_table_remove(l->accounts, a);
        (void)pthread_mutex_unlock(&l->lock);
        return r;
}

static void recount(struct lock_budget *l, const struct state *s, uint64_t ino, uint64_t owner,
                    bool flock) {
        struct lock_account *a = account_find(l, ino, owner, flock);
        if (!a)
                return;
        account_recount(l, s, a);
        if (account_is_unused(a))
                (void)g_hash_table_remove(l->accounts, a);
}

void lock_budget_finish(struct lock_budget *l, const struct state *s, const struct op *op,
                        const struct lock_reservation *reservation) {
        struct lock_account *a = reservation->account;
        (void)pthread_mutex_lock(&l->lock);
        if (a) {
                budget_adjust(l->budget, BUDGET_LOCKS, a->uid, reservation->locks, 0);
                budget_adjust(l->budget, BUDGET_LOCK_WAITS, a->uid, reservation->waits, 0);
                l->reserved -= reservation->locks;
                --*(reservation->unlock ? &a->pending_unlocks : &a->pending_locks);
        }
        recount(l, s, op->lock.ino, op->lock.owner, op->lock.flags & LOCK_WHOLE);
        (void)pthread_mutex_unlock(&l->lock);
}

void lock_budget_recount(struct lock_budget *l, const struct state *s, uint64_t ino, uint64_t owner,
                         bool flock) {
        (void)pthread_mutex_lock(&l->lock);
        recount(l, s, ino, owner, flock);
        (void)pthread_mutex_unlock(&l->lock);
}

void lock_budget_recount_all(struct lock_budget *l, const struct state *s) {
        GHashTableIter iter;
        gpointer account = NULL;
        (void)pthread_mutex_lock(&l->lock);
        g_hash_table_iter_init(&iter, l->accounts);
        while (g_hash_table_iter_next(&iter, &account, NULL)) {
                account_recount(l, s, account);
                if (account_is_unused(account))
                        g_hash_table_iter_remove(&iter);
        }
        (void)pthread_mutex_unlock(&l->lock);
}

void lock_budget_save(struct lock_budget *l, struct enc *e) {
        GHashTableIter iter;
        gpointer key = NULL;
        enc_varint(e, g_hash_table_size(l->accounts));
        g_hash_table_iter_init(&iter, l->accounts);
        while (g_hash_table_iter_next(&iter, &key, NULL)) {
                const struct lock_account *a = key;
                enc_varint(e, a->ino);
                enc_u32(e, a->owner.node);
                enc_u64(e, a->owner.incarnation);
                enc_u64(e, a->owner.owner);
                enc_u8(e, a->flock);
                enc_u32(e, a->uid);
        }
}

void lock_budget_load(struct lock_budget *l, const struct state *s, struct dec *d) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                struct lock_account *a = NEW(struct lock_account);
                a->ino = dec_varint(d);
                a->owner.node = dec_u32(d);
                a->owner.incarnation = dec_u64(d);
                a->owner.owner = dec_u64(d);
                a->flock = dec_u8(d) != 0;
                a->uid = dec_u32(d);
                (void)g_hash_table_add(l->accounts, a); /* nothing is charged yet */
        }
        lock_budget_recount_all(l, s);
}
