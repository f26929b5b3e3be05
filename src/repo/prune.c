/* prune.c: see repo/prune.h. The order makes a power cut harmless: what stays is synced, then the
 * removal of indexes, and only then are chunks removed. */
#include "repo/prune.h"

#include "repo/chunk_set.h"
#include "repo/ranking.h"
#include "rivals.h"
#include "sweep.h"

#include <time.h>

#define PERIOD_TEXT 32

/* --- the policy --- */

/* The backups that compete for the same places: one series, with the same marks, and either all
 * named or none. */
struct pool {
        uint64_t kept[KEEP_RULES];
        const struct backup *candidate; /* the last one that "latest" may mean */
        GHashTable *periods; /* that have a backup: the rule's number and the period, as text */
};

static void pool_free(void *p) {
        g_hash_table_unref(((struct pool *)p)->periods);
        g_free(p);
}

static char *pool_name(const struct backup *b) {
        g_autofree char *series = backup_series(b);
        return g_strdup_printf("%u %d %s", b->marks, b->info.name[0] != '\0', series);
}

static struct pool *pool_of(GHashTable *pools, const struct backup *b) {
        g_autofree char *name = pool_name(b);
        struct pool *p = g_hash_table_lookup(pools, name);
        if (!p) {
                p = g_new0(struct pool, 1);
                p->periods = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
                (void)g_hash_table_insert(pools, steal_pointer(&name), p);
        }
        return p;
}

static void period_of(enum keep_rule rule, time_t time, char buf[PERIOD_TEXT]) {
        struct tm tm = {0};
        (void)localtime_r(&time, &tm); /* times beyond the calendar share one period */
        size_t n = rule == KEEP_HOURLY   ? strftime(buf, PERIOD_TEXT, "%F %H %z", &tm)
                   : rule == KEEP_DAILY  ? strftime(buf, PERIOD_TEXT, "%F", &tm)
                   : rule == KEEP_WEEKLY ? strftime(buf, PERIOD_TEXT, "%G %V", &tm)
                   : rule == KEEP_YEARLY ? strftime(buf, PERIOD_TEXT, "%Y", &tm)
                                         : strftime(buf, PERIOD_TEXT, "%Y %m", &tm);
        buf[n] = '\0';
}

static unsigned rules_keeping(struct pool *p, const struct backup *b, bool whole,
                              const uint64_t *keep) {
        unsigned reasons = 0;
        for (enum keep_rule rule = 0; rule < KEEP_RULES; rule++) {
                char period[PERIOD_TEXT];
                if (p->kept[rule] == keep[rule])
                        continue;
                period_of(rule, b->info.time.sec, period);
                g_autofree char *key = g_strdup_printf("%u %s", (unsigned)rule, period);
                if (rule != KEEP_LAST && g_hash_table_contains(p->periods, key))
                        continue;
                reasons |= 1u << rule;
                if (whole) {
                        (void)g_hash_table_add(p->periods, steal_pointer(&key));
                        p->kept[rule]++;
                }
        }
        if (!whole || (p->candidate && !backup_contests(b, p->candidate)))
                return reasons;
        p->candidate = b;
        return reasons ?: KEEP_ANYWAY;
}

/* Where a series went back, the last backup before that stays. So does the first one after it,
 * which is the only evidence once the new positions have overtaken the old ones. */
static void keep_forks(GArray *backups, const bool *whole, unsigned *reasons) {
        g_autoptr(GHashTable) last = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        for (guint i = 0; i < backups->len; i++) {
                struct backup *b = backup_at(backups, i);
                if (!whole[i] || b->info.tree == 0 || b->info.stale)
                        continue;
                char *series = backup_series(b);
                const struct backup *before = g_hash_table_lookup(last, series);
                (void)g_hash_table_insert(last, series, b);
                if (!before || backup_may_follow(b, before))
                        continue;
                const ptrdiff_t k = before - backup_at(backups, 0);
                reasons[k] = reasons[k] ?: KEEP_ANYWAY;
                reasons[i] = reasons[i] ?: KEEP_ANYWAY;
        }
}

void prune_decide(GArray *backups, const bool *whole, const uint64_t keep[KEEP_RULES],
                  unsigned *ret) {
        g_autoptr(GHashTable) pools =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, pool_free);
        cleanup_free size_t *places = backups_rank(backups);
        bool has_rule = false;
        for (size_t rule = 0; rule < KEEP_RULES; rule++)
                has_rule = has_rule || keep[rule] > 0;

        tzset();
        for (guint rank = 0; rank < backups->len; rank++) {
                size_t i = places[rank];
                const struct backup *b = backup_at(backups, i);
                if (b->error < 0)
                        ret[i] = 0;
                else if (b->info.name[0])
                        ret[i] = KEEP_NAMED;
                else if (has_rule)
                        ret[i] = rules_keeping(pool_of(pools, b), b, whole[i], keep);
                else
                        ret[i] = KEEP_ANYWAY;
        }
        keep_forks(backups, whole, ret);
}

/* Keeps what tells "latest" that one tree took over from another. Each tree counts, because any of
 * them becomes the latest when the backups of a trial restore are forgotten. */
static void keep_evidence(struct repo *repo, const struct prune_result *p) {
        g_autoptr(GHashTable) trees = g_hash_table_new(g_int64_hash, g_int64_equal);
        cleanup_free size_t *places = backups_rank(p->backups);
        cleanup_free bool *evidence = xcalloc(p->backups->len + 1, sizeof(bool));

        for (guint rank = 0; rank < p->backups->len; rank++) {
                struct backup *b = backup_at(p->backups, places[rank]);
                if (p->whole[places[rank]] && g_hash_table_add(trees, &b->info.tree))
                        g_ptr_array_unref(rivals_find(repo, p->backups, b, evidence));
        }
        for (guint i = 0; i < p->backups->len; i++)
                if (evidence[i] && p->reasons[i] == 0)
                        p->reasons[i] = KEEP_ANYWAY;
}

/* --- removing --- */

static errint_t remove_indexes(struct repo *repo, bool dry_run, struct prune_result *p) {
        errint_t r = dry_run ? 0 : repo_syncfs(repo);
        for (guint i = 0; i < p->backups->len && r == 0; i++) {
                struct backup b = *backup_at(p->backups, i);
                char path[BACKUP_PATH];
                if (p->reasons[i] == 0)
                        r = sweep_file(repo, backup_path(&b, path), dry_run, p);
                if (r == 0 && b.confirmed) { /* its unconfirmed twin would hide among the listed */
                        b.confirmed = false;
                        r = sweep_file(repo, backup_path(&b, path), dry_run, p);
                } else if (r == 0 && p->reasons[i] != 0 && p->whole[i] && !dry_run) {
                        (void)backup_confirm(repo, &b); /* a full disk must not stop pruning */
                }
        }
        return r < 0 || dry_run ? r : repo_fsync(repo, "backups");
}

errint_t prune_backup(struct repo *repo, const struct backup *b) {
        struct prune_result unused = {0};
        struct backup twin = *b;
        char path[BACKUP_PATH];
        twin.confirmed = !b->confirmed;
        errint_t r = sweep_file(repo, backup_path(&twin, path), false, &unused);
        if (r == 0)
                r = sweep_file(repo, backup_path(b, path), false, &unused);
        return r < 0 ? r : repo_fsync(repo, "backups");
}

static errint_t note_present(void *ctx, const struct repo_id *id, uint64_t ino) {
        (void)ino;
        chunk_set_add(ctx, id);
        return 0;
}

static bool has_chunks(struct chunks *c, const struct index *x, const struct chunk_set *present,
                       bool read_them) {
        for (size_t i = 0; index_nth(x, i); i++) {
                const struct repo_id *id = &index_nth(x, i)->id;
                if (chunk_set_find(present, id) == SIZE_MAX ||
                    (read_them &&
                     (repo_check_interrupt(chunks_repo(c)) < 0 || !chunks_is_sound(c, id))))
                        return false;
        }
        return true;
}

/* Each pool keeps a backup whose chunks were read. Those of its older confirmed backups need only
 * exist; reading them is left to verification. */
static errint_t find_whole(struct chunks *c, GArray *backups, bool *whole) {
        CLEANUP(chunk_set_freep) struct chunk_set *present = chunk_set_new();
        g_autoptr(GHashTable) safe_pools =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        cleanup_free size_t *places = backups_rank(backups);
        errint_t r = chunks_each(c, note_present, present);
        for (guint rank = 0; r == 0 && rank < backups->len; rank++) {
                size_t i = places[rank];
                CLEANUP(index_freep) struct index *x = NULL;
                struct backup *b = backup_at(backups, i);
                /* An index that was torn before it was confirmed is garbage. Any other may need
                 * chunks, and nobody knows which. */
                if (b->error == -EBADMSG && !b->confirmed)
                        continue;
                r = backup_load(chunks_repo(c), b, &x);
                if (r == 0 && b->error < 0) /* it could be read only now */
                        r = backup_fail(chunks_repo(c), b);
                g_autofree char *pool = pool_name(b);
                bool safe = g_hash_table_contains(safe_pools, pool);
                whole[i] = r == 0 && has_chunks(c, x, present, !b->confirmed || !safe);
                if (whole[i])
                        (void)g_hash_table_add(safe_pools, steal_pointer(&pool));
        }
        return r;
}

void prune_result_done(struct prune_result *p) {
        free(p->whole);
        if (p->backups)
                g_array_unref(p->backups);
        free(p->reasons);
}

errint_t prune(struct chunks *c, const uint64_t keep[KEEP_RULES], bool dry_run,
               struct prune_result *result) {
        struct repo *repo = chunks_repo(c);
        errint_t r = backups_list(repo, &result->backups);
        if (r < 0)
                return r;
        GArray *backups = result->backups;
        result->whole = xcalloc(backups->len + 1, sizeof(bool));
        result->reasons = xcalloc(backups->len + 1, sizeof(unsigned));
        r = find_whole(c, backups, result->whole);
        if (r < 0)
                return r;
        prune_decide(backups, result->whole, keep, result->reasons);
        keep_evidence(repo, result);

        r = repo_check_interrupt(repo);
        if (r == 0)
                r = remove_indexes(repo, dry_run, result);
        return r < 0 ? r : sweep(c, dry_run, result);
}
