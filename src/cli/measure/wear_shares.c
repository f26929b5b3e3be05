/* wear_shares.c: see wear_shares.h. */
#include "wear_shares.h"

#include "core/feed.h"
#include "store/lazy_names.h"
#include "wear_saves.h"

#include <inttypes.h>
#include <string.h>

constexpr uint64_t SAVE_MAX_MS = 30'000; /* a step waits so long for the rest of its save */
constexpr unsigned STEPS_MAX = 20'000;
constexpr unsigned ACCOUNTS_MAX = 100'000;

/* These are weights. They decide the shares and their order, but never a total. */
constexpr double RECORD_HEAD = 64;
constexpr double FLUSH_PADDING = 2048;   /* half a page */
constexpr double FLUSH_RANK = 16 * 1024; /* about what ext4 adds to a flush */
constexpr double MINOR = 0.001;          /* counts only if nothing else does */

struct waiting_step {
        struct wear_step step;
        uint64_t sequence;
        uint64_t after_ms; /* it happened later than this */
        bool lazy, flushed, beside_fsync;
        double record_bytes, log_flushes, lazy_flushes, timed_flushes;
};

/* Of one program on one path. */
struct wear_account {
        struct wear_share share;
        double record_bytes, refresh_weight;
};

struct wear_writes {
        double bytes, flushes;
};

struct wear_shares {
        struct wear_saves *saves;
        GQueue waiting; /* struct waiting_step, oldest first */
        GPtrArray *accounts;
        GHashTable *by_key; /* the same */
        double log_bytes;   /* with the content file's */
        struct wear_writes refreshes, checkpoints;
        /* Counted, but the daemon has not yet reported the end of that work. */
        struct wear_writes open_database;
        double open_flushes;
        bool has_flushed;
};

static void share_free(void *p) {
        struct wear_share *share = p;

        g_free(share->path);
        g_free(share->program);
        free(share);
}

struct wear_shares *wear_shares_new(void) {
        struct wear_shares *s = NEW(struct wear_shares);

        s->saves = wear_saves_new();
        s->accounts = g_ptr_array_new_with_free_func(share_free);
        s->by_key = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        return s;
}

/* --- accounts */

static struct wear_account *account_of(struct wear_shares *s, const char *path,
                                       const json_t *author) {
        const char *program = cli_text(author, "program");
        const uint64_t node = cli_number(author, "node");
        g_autofree char *key =
                g_strdup_printf("%" PRIu64 " %zu %s%s", node, strlen(program), program, path);
        struct wear_account *a = g_hash_table_lookup(s->by_key, key);

        if (a)
                return a;
        if (path[0] && s->accounts->len >= ACCOUNTS_MAX)
                return account_of(s, "", author);
        a = NEW(struct wear_account);
        a->share = (struct wear_share){
                .path = g_strdup(path), .program = g_strdup(program), .node = node};
        g_ptr_array_add(s->accounts, a);
        (void)g_hash_table_insert(s->by_key, steal_pointer(&key), a);
        return a;
}

/* As the daemon decides it: see engine/lazy_paths.h. */
static bool is_covered(const json_t *event, const char *patterns, const char *temp_names) {
        const char *path = cli_text(event, "path"), *from = cli_text(event, "from");

        if (path[0] != '/' || cli_number(event, "links") > 1)
                return false;
        if (from[0] == '/' &&
            (cli_flag(event, "directory") || !lazy_names_match(patterns, temp_names, from)))
                return false;
        return lazy_names_match(patterns, temp_names, path);
}

static void book_oldest(struct wear_shares *s) {
        cleanup_free struct waiting_step *w = g_queue_pop_head(&s->waiting);
        const json_t *event = w->step.event;
        const struct wear_target target = wear_step_target(&w->step);
        struct wear_account *a = account_of(s, target.path, target.author);

        a->share.changes += target.is_change;
        a->share.log_flushes += w->log_flushes;
        a->share.lazy_flushes += w->lazy_flushes;
        a->share.timed_flushes += w->timed_flushes;
        a->record_bytes += w->record_bytes;
        if (!w->lazy) {
                /* Most directories that change are locks, which need no refresh. */
                a->refresh_weight += MINOR + (cli_flag(event, "directory") ? 0 : w->log_flushes);
                a->share.never_lazy |=
                        json_object_get(event, "path_hex") || !is_covered(event, target.path, "");
        }
        g_free(target.path);
        wear_saves_release(s->saves, &w->step);
}

static void book_finished(struct wear_shares *s, uint64_t now_ms) {
        for (const struct waiting_step *w; (w = g_queue_peek_head(&s->waiting)); book_oldest(s))
                if (s->waiting.length <= STEPS_MAX &&
                    (!w->flushed || now_ms - w->after_ms < SAVE_MAX_MS))
                        return;
}

void wear_shares_free(struct wear_shares *s) {
        if (!s)
                return;
        while (s->waiting.length > 0)
                book_oldest(s);
        wear_saves_free(s->saves);
        g_hash_table_unref(s->by_key);
        g_ptr_array_unref(s->accounts);
        free(s);
}

/* --- one interval */

static double growth(const json_t *before, const json_t *after, const char *key) {
        const uint64_t was = cli_number(before, key), is = cli_number(after, key);

        return is > was ? (double)(is - was) : 0;
}

static double counted_in(const struct wear_interval *v, const char *counter) {
        return growth(json_object_get(v->before, "counters"), json_object_get(v->after, "counters"),
                      counter);
}

static double of_kind(const struct wear_interval *v, const char *kind, const char *key) {
        return growth(json_object_get(json_object_get(v->before, "by_kind"), kind),
                      json_object_get(json_object_get(v->after, "by_kind"), kind), key);
}

static double record_bytes_in(const struct wear_interval *v) {
        json_t *kinds = json_object_get(v->after, "by_kind"), *counts;
        const char *kind;
        double bytes = 0;

        json_object_foreach(kinds, kind, counts) bytes +=
                of_kind(v, kind, "log_bytes") + of_kind(v, kind, "content_bytes");
        return bytes;
}

static bool has_fsync(const struct wear_interval *v) {
        const json_t *was = json_object_get(json_object_get(v->before, "latency"), "request");
        const json_t *is = json_object_get(json_object_get(v->after, "latency"), "request");

        return json_object_get(is, "fsync") &&
               !json_equal(json_object_get(was, "fsync"), json_object_get(is, "fsync"));
}

static double weight_of(const json_t *event) {
        const char *kind = cli_text(event, "kind");
        const bool has_content = strcmp(kind, "write") == 0 || strcmp(kind, "create") == 0;

        if (has_content && !cli_flag(event, "directory"))
                return RECORD_HEAD + (double)cli_number(event, "size");
        return RECORD_HEAD;
}

static struct waiting_step *add_step(struct wear_shares *s, const struct wear_interval *v,
                                     json_t *event) {
        struct waiting_step *w = NEW(struct waiting_step);
        struct position at = {.seq = cli_number(v->after, "sequence")};

        (void)position_parse(cli_text(event, "position"), &at); /* else it is the newest */
        *w = (struct waiting_step){
                .step = wear_saves_add(s->saves, event),
                .sequence = at.seq,
                .after_ms = v->began_ms,
                .lazy = is_covered(event, v->settings->lazy_rooted, v->settings->temp_names),
                .beside_fsync = has_fsync(v)};
        g_queue_push_tail(&s->waiting, w);
        return w;
}

static void add_steps(struct wear_shares *s, const struct wear_interval *v) {
        const double logged = of_kind(v, "log", "log_bytes"), bytes = record_bytes_in(v) - logged;
        g_autoptr(GPtrArray) added = g_ptr_array_new();
        json_auto_t *no_event = json_object();
        double weights = 0;

        for (size_t i = 0; i < json_array_size(v->events); i++) {
                g_ptr_array_add(added, add_step(s, v, json_array_get(v->events, i)));
                weights += weight_of(json_array_get(v->events, i));
        }
        for (unsigned i = 0; i < added->len; i++) {
                struct waiting_step *w = added->pdata[i];
                w->record_bytes = bytes * weight_of(w->step.event) / weights;
        }
        if (added->len == 0)
                account_of(s, "", nullptr)->record_bytes += bytes;
        if (logged > 0) /* the cluster log is not in the feed, but is flushed like a file */
                add_step(s, v, no_event)->record_bytes = logged;
}

/* Marks the steps that are now on disk, and returns those that have caused the flush. */
static GPtrArray *take_batch(struct wear_shares *s, const struct wear_interval *v) {
        const uint64_t flushed = cli_number(json_object_get(v->after, "store"), "flushed_sequence");
        const bool may_wait = strcmp(cli_text(v->after, "sync_level"), "file") != 0;
        g_autoptr(GPtrArray) lazy = g_ptr_array_new(), urgent = g_ptr_array_new();

        for (const GList *l = s->waiting.head; l; l = l->next) {
                struct waiting_step *w = l->data;
                if (w->flushed || w->sequence > flushed)
                        continue;
                w->flushed = true;
                g_ptr_array_add(w->lazy && may_wait ? lazy : urgent, w);
        }
        return g_ptr_array_ref(urgent->len > 0 ? urgent : lazy);
}

/* Whether the batch has waited for its interval, rather than that a program asked for the flush. */
static bool was_timed(const struct wear_shares *s, const GPtrArray *batch,
                      const struct wear_interval *v) {
        const struct waiting_step *oldest = batch->pdata[0];
        const uint64_t interval_ms =
                oldest->lazy ? v->settings->lazy_interval_ms : v->settings->commit_interval_ms;

        for (unsigned i = 0; i < batch->len; i++)
                if (((const struct waiting_step *)batch->pdata[i])->beside_fsync)
                        return false;
        /* The first batch may have begun before the watch. The daemon flushes a little early. */
        return !s->has_flushed || v->ended_ms - oldest->after_ms >= interval_ms - interval_ms / 10;
}

static double flush_weight(const struct waiting_step *w) {
        return w->step.begins_save ? 1 : MINOR;
}

static void share_flushes(struct wear_shares *s, const struct wear_interval *v) {
        s->open_flushes += counted_in(v, "log_flushes") + counted_in(v, "content_flushes");
        if (growth(json_object_get(v->before, "store"), json_object_get(v->after, "store"),
                   "flushed_sequence") == 0)
                return;
        g_autoptr(GPtrArray) batch = take_batch(s, v);
        const bool timed = batch->len > 0 && was_timed(s, batch, v);
        double weights = 0;

        for (unsigned i = 0; i < batch->len; i++)
                weights += flush_weight(batch->pdata[i]);
        for (unsigned i = 0; i < batch->len; i++) {
                struct waiting_step *w = batch->pdata[i];
                w->log_flushes = s->open_flushes * flush_weight(w) / weights;
                if (timed && w->lazy)
                        w->lazy_flushes = w->log_flushes;
                else if (timed)
                        w->timed_flushes = w->log_flushes;
        }
        if (batch->len == 0)
                account_of(s, "", nullptr)->share.log_flushes += s->open_flushes;
        s->open_flushes = 0;
        s->has_flushed = true;
}

static void close_database_work(struct wear_shares *s, struct wear_writes *into) {
        into->bytes += s->open_database.bytes;
        into->flushes += s->open_database.flushes;
        s->open_database = (struct wear_writes){};
}

void wear_shares_add(struct wear_shares *s, const struct wear_interval *v) {
        add_steps(s, v);
        share_flushes(s, v);
        s->log_bytes += counted_in(v, "log_bytes") + counted_in(v, "content_bytes");
        s->open_database.bytes += counted_in(v, "home_bytes");
        s->open_database.flushes += counted_in(v, "home_flushes");
        if (counted_in(v, "checkpoints") > 0)
                close_database_work(s, &s->checkpoints);
        else if (counted_in(v, "refreshes") > 0)
                close_database_work(s, &s->refreshes);
        book_finished(s, v->ended_ms);
}

/* --- the end */

static double log_weight(const struct wear_account *a) {
        return a->record_bytes + FLUSH_PADDING * a->share.log_flushes;
}

/* If nothing has a weight, the account without a path gets all. */
static double fraction(double weight, double all, bool is_rest) {
        return all > 0 ? weight / all : is_rest;
}

static void divide_totals(struct wear_shares *s, const struct wear_account *rest) {
        const GPtrArray *accounts = s->accounts;
        double logs = 0, records = 0, refreshes = 0;

        for (unsigned i = 0; i < accounts->len; i++) {
                const struct wear_account *a = accounts->pdata[i];
                logs += log_weight(a);
                records += a->record_bytes;
                refreshes += a->refresh_weight;
        }
        for (unsigned i = 0; i < accounts->len; i++) {
                struct wear_account *a = accounts->pdata[i];
                const double of_refreshes = fraction(a->refresh_weight, refreshes, a == rest);
                const double of_checkpoints = fraction(a->record_bytes, records, a == rest);
                a->share.bytes = s->log_bytes * fraction(log_weight(a), logs, a == rest) +
                                 s->refreshes.bytes * of_refreshes +
                                 s->checkpoints.bytes * of_checkpoints;
                a->share.flushes = a->share.log_flushes + s->refreshes.flushes * of_refreshes +
                                   s->checkpoints.flushes * of_checkpoints;
        }
}

static double rank_of(const struct wear_share *share) {
        return share->bytes + FLUSH_RANK * share->flushes;
}

static int dearest_first(const void *left, const void *right) {
        const struct wear_share *a = *(void *const *)left, *b = *(void *const *)right;

        if (rank_of(a) != rank_of(b))
                return rank_of(a) > rank_of(b) ? -1 : 1;
        return strcmp(a->path, b->path);
}

static char *path_key(const struct wear_share *share) {
        return g_strdup(share->path);
}

static char *program_key(const struct wear_share *share) {
        return g_strdup_printf("%" PRIu64 " %s", share->node, share->program);
}

/* `accounts` are in order, so the first of each sum is its dearest. */
static GPtrArray *sum_by(const GPtrArray *accounts, char *(*key_of)(const struct wear_share *)) {
        g_autoptr(GHashTable) found =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        GPtrArray *sums = g_ptr_array_new_with_free_func(share_free);

        for (unsigned i = 0; i < accounts->len; i++) {
                const struct wear_share *part = accounts->pdata[i];
                if (part->changes == 0 && rank_of(part) == 0)
                        continue;
                g_autofree char *key = key_of(part);
                struct wear_share *sum = g_hash_table_lookup(found, key);
                if (!sum) {
                        sum = NEW(struct wear_share);
                        *sum = (struct wear_share){.path = g_strdup(part->path),
                                                   .program = g_strdup(part->program),
                                                   .node = part->node};
                        g_ptr_array_add(sums, sum);
                        (void)g_hash_table_insert(found, steal_pointer(&key), sum);
                }
                sum->changes += part->changes;
                sum->bytes += part->bytes;
                sum->flushes += part->flushes;
                sum->log_flushes += part->log_flushes;
                sum->lazy_flushes += part->lazy_flushes;
                sum->timed_flushes += part->timed_flushes;
                sum->never_lazy |= part->never_lazy;
        }
        g_ptr_array_sort(sums, dearest_first);
        return sums;
}

void wear_shares_finish(struct wear_shares *s, GPtrArray **ret_paths, GPtrArray **ret_programs) {
        struct wear_account *rest = account_of(s, "", nullptr);

        while (s->waiting.length > 0)
                book_oldest(s);
        rest->share.log_flushes += s->open_flushes;
        close_database_work(s, &s->checkpoints);
        divide_totals(s, rest);
        g_ptr_array_sort(s->accounts, dearest_first);
        *ret_paths = sum_by(s->accounts, path_key);
        *ret_programs = sum_by(s->accounts, program_key);
}
