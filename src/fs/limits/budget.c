/* budget.c: see budget.h. */
#include "budget.h"

#include "base/log.h"
#include "core/settings.h"

#include <glib.h>
#include <pthread.h>
#include <stdatomic.h>

#define SHARE_DIVISOR       4U
#define SMALL_SHARE_DIVISOR 512U
#define LOG_INTERVAL_MS     60000U
#define SETTINGS_MAX        64U

static const struct {
        errint_t error;
        const char *name, *remedy;
} kinds[BUDGET_KINDS] = {
        [BUDGET_TEXT] = {-ENFILE, "open virtual files", "close files in .coterie"},
        [BUDGET_LOCKS] = {-ENOLCK, "locks", "release some, or raise locks_max"},
        [BUDGET_LOCK_WAITS] = {-ENOLCK, "waiting lock requests", "raise lock_waits_max"},
        [BUDGET_UNLINKED] = {-EDQUOT, "unlinked open files", "close them (see lsof +L1)"},
        [BUDGET_REFERENCED] = {-ESTALE, "unlinked files that are still referenced",
                               "close O_PATH descriptors and remove bind mounts of them"},
};

struct account {
        uint32_t uid;
        uint64_t used;
};

struct resource {
        GHashTable *accounts; /* by uid; only those in use */
        bool refused;
        uint32_t refused_uid;
        uint64_t next_log_ms;
};

struct budget {
        pthread_mutex_t lock; /* guards resources */
        struct resource resources[BUDGET_KINDS];
        _Atomic uint64_t exceeded; /* limits to log: bits, by settings_index */
        uint64_t next_limit_log_ms[SETTINGS_MAX];
};

struct budget *budget_new(void) {
        PRE(settings_count() <= SETTINGS_MAX);
        struct budget *b = NEW(struct budget);
        (void)pthread_mutex_init(&b->lock, NULL);
        for (size_t i = 0; i < BUDGET_KINDS; i++)
                b->resources[i].accounts =
                        g_hash_table_new_full(g_int_hash, g_int_equal, NULL, free);
        return b;
}

void budget_free(struct budget *b) {
        if (!b)
                return;
        for (size_t i = 0; i < BUDGET_KINDS; i++) {
                PRE(g_hash_table_size(b->resources[i].accounts) == 0);
                g_hash_table_destroy(b->resources[i].accounts);
        }
        (void)pthread_mutex_destroy(&b->lock);
        free(b);
}

uint64_t budget_share(struct budget_pool pool) {
        return MAX_OF(pool.size / SHARE_DIVISOR, UINT64_C(1));
}

static uint64_t used_by(const struct resource *r, uint32_t uid) {
        const struct account *a = g_hash_table_lookup(r->accounts, &uid);
        return a ? a->used : 0;
}

/* A user can exceed the share without a request that could be refused, as when open files are
 * unlinked. The excess must not count against other users. */
static uint64_t used_by_users(const struct resource *r, uint64_t share) {
        GHashTableIter iter;
        gpointer value = NULL;
        uint64_t sum = 0;
        g_hash_table_iter_init(&iter, r->accounts);
        while (g_hash_table_iter_next(&iter, NULL, &value)) {
                const struct account *a = value;
                if (a->uid != 0)
                        sum += MIN_OF(a->used, share);
        }
        return sum;
}

static uint64_t left(uint64_t limit, uint64_t used) {
        return limit > used ? limit - used : 0;
}

static uint64_t room(const struct resource *r, struct budget_pool pool, uint32_t uid) {
        if (uid == 0)
                return UINT64_MAX;
        uint64_t share = budget_share(pool);
        uint64_t small_share = MAX_OF(pool.size / SMALL_SHARE_DIVISOR, UINT64_C(1));
        uint64_t own = used_by(r, uid);
        uint64_t local = used_by_users(r, share);
        uint64_t total = MAX_OF(local, pool.cluster_used);
        uint64_t normal = MIN_OF(left(share, own), left(pool.size / 2, total));
        uint64_t scarce = MIN_OF(left(small_share, own), left(pool.size, total + share));
        return MAX_OF(normal, scarce);
}

static void adjust(struct resource *r, uint32_t uid, uint64_t from, uint64_t to) {
        struct account *a = g_hash_table_lookup(r->accounts, &uid);
        if (!a) {
                a = NEW(struct account);
                a->uid = uid;
                (void)g_hash_table_insert(r->accounts, &a->uid, a);
        }
        PRE(a->used >= from);
        a->used = a->used - from + to;
        if (a->used == 0)
                (void)g_hash_table_remove(r->accounts, &uid);
}

uint64_t budget_used(struct budget *b, enum budget_kind kind, uint32_t uid) {
        (void)pthread_mutex_lock(&b->lock);
        uint64_t used = used_by(&b->resources[kind], uid);
        (void)pthread_mutex_unlock(&b->lock);
        return used;
}

uint64_t budget_room(struct budget *b, struct budget_pool pool, uint32_t uid) {
        (void)pthread_mutex_lock(&b->lock);
        uint64_t amount = room(&b->resources[pool.kind], pool, uid);
        (void)pthread_mutex_unlock(&b->lock);
        return amount;
}

bool budget_take(struct budget *b, struct budget_pool pool, uint32_t uid, uint64_t amount) {
        (void)pthread_mutex_lock(&b->lock);
        bool fits = amount <= room(&b->resources[pool.kind], pool, uid);
        if (fits)
                adjust(&b->resources[pool.kind], uid, 0, amount);
        (void)pthread_mutex_unlock(&b->lock);
        return fits;
}

void budget_adjust(struct budget *b, enum budget_kind kind, uint32_t uid, uint64_t from,
                   uint64_t to) {
        if (from == to)
                return;
        (void)pthread_mutex_lock(&b->lock);
        adjust(&b->resources[kind], uid, from, to);
        (void)pthread_mutex_unlock(&b->lock);
}

errint_t budget_refuse(struct budget *b, enum budget_kind kind, uint32_t uid) {
        (void)pthread_mutex_lock(&b->lock);
        b->resources[kind].refused = true;
        b->resources[kind].refused_uid = uid;
        (void)pthread_mutex_unlock(&b->lock);
        return kinds[kind].error;
}

void budget_log(struct budget *b, uint64_t now_ms) {
        for (size_t i = 0; i < BUDGET_KINDS; i++) {
                struct resource *r = &b->resources[i];
                (void)pthread_mutex_lock(&b->lock);
                bool due = r->refused && now_ms >= r->next_log_ms;
                uint32_t uid = r->refused_uid;
                r->refused = false;
                if (due)
                        r->next_log_ms = now_ms + LOG_INTERVAL_MS;
                (void)pthread_mutex_unlock(&b->lock);
                if (due)
                        log_warning("user %u has reached the limit on %s: %s", uid, kinds[i].name,
                                    kinds[i].remedy);
        }
}

bool budget_limit_exceeded(struct budget *b, const char *setting) {
        uint64_t bit = UINT64_C(1) << settings_index(settings_find(setting, strlen(setting)));
        return atomic_fetch_or(&b->exceeded, bit) == 0;
}

void budget_log_limits(struct budget *b, uint64_t now_ms) {
        uint64_t exceeded = atomic_exchange(&b->exceeded, 0);
        for (size_t i = 0; exceeded != 0; i++, exceeded >>= 1) {
                if (!(exceeded & 1) || now_ms < b->next_limit_log_ms[i])
                        continue;
                b->next_limit_log_ms[i] = now_ms + LOG_INTERVAL_MS;
                log_warning("a request was refused by the limit %s; raise it with coterie set",
                            settings_info(i)->name);
        }
}
