/* prune.c: see repo/prune.h. The order makes a power cut harmless: what stays is synced, then the
 * removal of indexes, and only then are chunks removed. */
#include "repo/prune.h"

#include "repo/chunk_set.h"
#include "sweep.h"

#include <time.h>

#define PERIOD_TEXT 32

/* --- the policy --- */

struct host {
        uint64_t kept[KEEP_RULES];
        char period[KEEP_RULES][PERIOD_TEXT];
};

static void period_of(enum keep_rule rule, time_t time, char buf[PERIOD_TEXT]) {
        struct tm tm = {0};
        (void)localtime_r(&time, &tm); /* times beyond the calendar share one period */
        size_t n = rule == KEEP_HOURLY   ? strftime(buf, PERIOD_TEXT, "%F %H %z", &tm)
                   : rule == KEEP_DAILY  ? strftime(buf, PERIOD_TEXT, "%F", &tm)
                   : rule == KEEP_WEEKLY ? strftime(buf, PERIOD_TEXT, "%G %V", &tm)
                                         : strftime(buf, PERIOD_TEXT, "%Y %m", &tm);
        buf[n] = '\0';
}

static unsigned rules_keeping(struct host *h, const struct backup *b, const uint64_t *keep) {
        unsigned reasons = 0;
        for (enum keep_rule rule = 0; rule < KEEP_RULES; rule++) {
                char period[PERIOD_TEXT];
                period_of(rule, b->info.time.sec, period);
                if (h->kept[rule] == keep[rule] ||
                    (rule != KEEP_LAST && strcmp(period, h->period[rule]) == 0))
                        continue;
                memcpy(h->period[rule], period, PERIOD_TEXT);
                h->kept[rule]++;
                reasons |= 1u << rule;
        }
        return reasons;
}

void prune_decide(GArray *backups, const bool *whole, const uint64_t keep[KEEP_RULES],
                  unsigned *ret) {
        g_autoptr(GHashTable) hosts = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);
        bool has_rule = false;
        for (size_t rule = 0; rule < KEEP_RULES; rule++)
                has_rule = has_rule || keep[rule] > 0;

        tzset();
        for (size_t i = backups->len; i-- > 0;) {
                struct backup *b = backup_at(backups, i);
                struct host *h = g_hash_table_lookup(hosts, b->info.host);
                if (!h) {
                        h = g_new0(struct host, 1);
                        (void)g_hash_table_insert(hosts, b->info.host, h);
                }
                struct host unchanged = *h;
                ret[i] = b->error < 0 ? 0
                         : has_rule   ? rules_keeping(whole[i] ? h : &unchanged, b, keep)
                                      : KEEP_ANYWAY;
        }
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

/* Each host keeps a backup whose chunks were read. Those of its older confirmed backups need only
 * exist; reading them is left to verification. */
static errint_t find_whole(struct chunks *c, GArray *backups, bool *whole) {
        CLEANUP(chunk_set_freep) struct chunk_set *present = chunk_set_new();
        g_autoptr(GHashTable) safe_hosts = g_hash_table_new(g_str_hash, g_str_equal);
        errint_t r = chunks_each(c, note_present, present);
        for (guint i = backups->len; r == 0 && i-- > 0;) {
                CLEANUP(index_freep) struct index *x = NULL;
                struct backup *b = backup_at(backups, i);
                /* An index that was torn before it was confirmed is garbage. Any other may need
                 * chunks, and nobody knows which. */
                if (b->error == -EBADMSG && !b->confirmed)
                        continue;
                r = backup_load(chunks_repo(c), b, &x);
                if (r == 0 && b->error < 0) /* it could be read only now */
                        r = backup_fail(chunks_repo(c), b);
                bool safe = g_hash_table_contains(safe_hosts, b->info.host);
                whole[i] = r == 0 && has_chunks(c, x, present, !b->confirmed || !safe);
                if (whole[i])
                        (void)g_hash_table_add(safe_hosts, b->info.host);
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

        r = repo_check_interrupt(repo);
        if (r == 0)
                r = remove_indexes(repo, dry_run, result);
        return r < 0 ? r : sweep(c, dry_run, result);
}
