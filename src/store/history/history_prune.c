/* history_prune.c: adds versions to their paths and keeps the tables within the limits.
 *
 * A path above its limit is thinned (history_gaps.h). Otherwise it loses its oldest versions, and
 * its row remembers the mark of what it lost. The row goes when the whole history begins after
 * that. */
#include "history_contents.h"
#include "history_gaps.h"

#include "base/env.h"
#include "base/log.h"
#include "base/scratch.h"

#define SIZE_LOG_MS  (60 * 1000u)
#define COUNT_LOG_MS (3600 * 1000u) /* one busy file reaches that limit at every checkpoint */

/* What a sweep removes. Zeros remove nothing. */
struct criteria {
        uint64_t versions_max;
        uint64_t up_to_id;
        const char *forget;
        prune_count_fn count;
        void *ctx;
};

void prune_refs(struct pruning *p, struct history_entry *x, size_t at, size_t count) {
        for (size_t i = at; i < at + count; i++) {
                history_rows_delete(&p->rows, x->refs[i].id);
                p->meta.bytes -= MIN_OF(p->meta.bytes, x->refs[i].bytes);
                p->meta.count--;
                p->removed += !x->refs[i].continues;
        }
        x->n -= count;
        memmove(x->refs + at, x->refs + at + count, (x->n - at) * sizeof(x->refs[0]));
}

static errint_t remove_oldest(struct pruning *p, struct history_entry *x, size_t count) {
        CLEANUP(history_row_done) struct history_row newest = {0};

        if (count == 0)
                return 0;
        errint_t r = history_rows_get(&p->rows, x->refs[count - 1].id, &newest);
        if (r < 0)
                return r == -ENOENT ? -EBADMSG : r;
        x->floor = newest.version.at;
        prune_refs(p, x, 0, count);
        return 0;
}

errint_t prune_put(struct pruning *p, const char *path) {
        if (*p->recent && g_tree_nnodes(*p->recent) > 4 * RECENT_VERSIONS)
                g_clear_pointer(p->recent, g_tree_unref);
        if (*p->recent && !history_path_is_held(path))
                g_tree_insert(*p->recent, g_strdup(path), NULL);
        return history_db_put_entry(p->home, path, &p->entry);
}

errint_t prune_oldest(struct pruning *p, const char *path, size_t count) {
        return remove_oldest(p, &p->entry, count) ?: prune_put(p, path);
}

/* How many of the oldest steps are beyond the limits of a path. */
static size_t count_excess(const struct history_entry *x, uint64_t versions_max) {
        size_t count = x->n;

        for (uint64_t saves = 0; count > 0 && saves < versions_max;)
                saves += !x->refs[--count].continues;
        return MAX_OF(count, x->n - MIN_OF(x->n, (size_t)HISTORY_STEPS_MAX));
}

static errint_t prune_to_count(struct pruning *p, const char *path, uint64_t versions_max) {
        const uint64_t capacity = thin_capacity(versions_max);
        errint_t r = 0;

        if (versions_max >= THIN_VERSIONS_MIN && count_excess(&p->entry, capacity) > 0)
                r = gaps_thin(p, (struct thin_goal){.versions = versions_max}, NULL);
        return r ?: prune_oldest(p, path, count_excess(&p->entry, capacity));
}

/* Steps that continue a save have no contents, so nothing depends on them. */
static void add_step(struct pruning *p, struct history_entry *x, struct history_ref ref) {
        size_t run = 0;

        x->refs[x->n++] = ref;
        p->meta.bytes += ref.bytes;
        p->meta.count++;
        while (run + 1 < x->n && x->refs[x->n - 1 - run].continues)
                run++;
        if (run > SAVE_STEPS_MAX)
                prune_refs(p, x, x->n - run, 1);
}

errint_t prune_add(struct pruning *p, const char *path, struct pending *const *versions, size_t n,
                   uint64_t versions_max) {
        struct history_entry *x = &p->entry;
        const uint64_t removed = p->removed;
        errint_t r = history_db_get_entry(p->home, path, x);

        if (r == -ENOENT) {
                x->floor = p->meta.lost; /* it may have had a row before */
                x->n = 0;
                p->meta.bytes += history_entry_bytes(path);
        } else if (r < 0) {
                return r;
        }
        for (size_t i = 0; i < n; i++) {
                if (versions[i]->too_old) {
                        prune_refs(p, x, 0, x->n);
                        x->floor = versions[i]->at;
                } else if (versions[i]->ref.id != 0) {
                        add_step(p, x, versions[i]->ref);
                }
                p->removed += !versions[i]->continues &&
                              (versions[i]->too_old || versions[i]->fate != THIN_KEPT);
                x->deleted = (versions[i]->what & VERSION_DELETED) != 0;
        }
        r = prune_to_count(p, path, versions_max);
        while (count_excess(x, p->most_saves) > 0 && p->most_saves < versions_max)
                p->most_saves++;
        p->early->by_count += p->removed - removed;
        return r;
}

errint_t prune_restore(struct pruning *p, const char *path) {
        struct history_entry *x = &p->entry;

        p->meta.bytes += history_entry_bytes(path);
        p->meta.count += x->n;
        for (size_t i = 0; i < x->n; i++)
                p->meta.bytes += x->refs[i].bytes;
        return prune_oldest(p, path, count_excess(x, thin_capacity(HISTORY_VERSIONS_MAX)));
}

errint_t prune_remove(struct pruning *p, const char *path) {
        prune_refs(p, &p->entry, 0, p->entry.n);
        p->meta.bytes -= MIN_OF(p->meta.bytes, history_entry_bytes(path));
        return history_db_delete_entry(p->home, path);
}

bool prune_forgets(const char *request, const char *path) {
        const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
        size_t start = 0;
        const size_t len = scratch_edited_name(name, &start);

        if (len == 0)
                return history_forget_covers(request, path);
        g_autofree char *edited =
                g_strdup_printf("%.*s%.*s", (int)(name - path), path, (int)len, name + start);
        /* vim adds no second dot to the name of a hidden file. */
        g_autofree char *hidden = g_strndup(path, (size_t)(name - path) + start + len);
        return history_forget_covers(request, path) || history_forget_covers(request, edited) ||
               history_forget_covers(request, hidden);
}

static size_t count_to_remove(const struct pruning *p, const char *path,
                              const struct criteria *criteria) {
        const struct history_entry *x = &p->entry;
        size_t count = 0;

        if (criteria->count && x->n > 0)
                return criteria->count(criteria->ctx, path, x);
        if (criteria->forget && prune_forgets(criteria->forget, path))
                return x->n;
        while (count < x->n && x->refs[count].id <= criteria->up_to_id)
                count++;
        return count;
}

static errint_t sweep(struct pruning *p, const struct criteria *criteria) {
        struct history_entry *x = &p->entry;
        char path[LIMIT_PATH + 1] = "";
        errint_t r = 0;

        while (r == 0 && (r = history_db_next_entry(p->home, path, path, x)) == 0) {
                size_t count = count_to_remove(p, path, criteria);
                const uint64_t most = criteria->versions_max;
                r = most > 0 && count_excess(x, most) > 0 ? prune_to_count(p, path, most)
                                                          : remove_oldest(p, x, count);
                if (r < 0)
                        return r;
                /* The floor of a held entry tells contents_flush not to hold its rows again. */
                if (x->n == 0 && position_cmp(x->floor.pos, p->meta.span.begin.pos) <= 0 &&
                    !(count > 0 && history_path_is_held(path))) {
                        r = prune_remove(p, path);
                } else if (count > 0) {
                        r = prune_put(p, path);
                }
        }
        return r == -ENOENT ? contents_flush(p) : r;
}

errint_t prune_forget(struct pruning *p, const char *request) {
        return sweep(p, &(struct criteria){.forget = request});
}

errint_t prune_each(struct pruning *p, prune_count_fn count, void *ctx) {
        return sweep(p, &(struct criteria){.count = count, .ctx = ctx});
}

errint_t prune_all(struct pruning *p) {
        history_span_begin_at(&p->meta.span, p->meta.span.end);
        return sweep(p, &(struct criteria){.up_to_id = UINT64_MAX});
}

struct expiry {
        struct pruning *pruning;
        uint64_t id; /* of the last version that has expired */
};

static errint_t find_expired(void *ctx, const struct history_moment *m, struct position *pos) {
        struct expiry *x = ctx;
        struct history_mark found = {0};
        errint_t r = history_rows_find_time(&x->pruning->rows, x->pruning->meta.next_id, m, &x->id,
                                            &found);

        if (position_cmp(found.pos, *pos) > 0)
                *pos = found.pos;
        return r;
}

/* A sweep reads every path, so it waits until a sixteenth of the age has piled up. Readers leave
 * out what is too old in the meantime. */
static errint_t prune_by_age(struct pruning *p, uint64_t age, const struct timeline *t) {
        const struct history_mark begin = p->meta.span.begin;
        struct history_span overdue = p->meta.span;
        struct expiry x = {.pruning = p};
        errint_t r = history_expire(t, age + age / 16, find_expired, &x, &overdue);

        if (r < 0 || (position_cmp(overdue.begin.pos, begin.pos) == 0 &&
                      timestamp_cmp(overdue.begin.time, begin.time) <= 0))
                return r;
        r = history_expire(t, age, find_expired, &x, &p->meta.span);
        return r < 0 ? r : sweep(p, &(struct criteria){.up_to_id = x.id});
}

errint_t prune_to_settings(struct pruning *p, const struct settings *s, const struct timeline *t) {
        errint_t r = prune_by_age(p, s->history_age_max, t);
        const uint64_t removed = p->removed;

        if (r == 0 && s->history_versions_max < p->meta.versions_max)
                r = sweep(p, &(struct criteria){.versions_max = s->history_versions_max});
        p->early->by_count += p->removed - removed;
        /* A revert lifts the limit for a while. Unless a path makes use of that, no sweep follows.
         */
        p->meta.versions_max =
                MIN_OF(s->history_versions_max,
                       MAX_OF(p->meta.versions_max ?: s->history_versions_max, p->most_saves));
        if (r == 0 && p->meta.bytes > s->history_bytes_max)
                r = prune_to_bytes(p, s->history_bytes_max - s->history_bytes_max / 8);
        return r;
}

/* --- reporting */

static bool is_time_to_log(uint64_t *due_ms, uint64_t pause_ms) {
        const uint64_t now_ms = env_now_ms();

        if (now_ms < *due_ms)
                return false;
        *due_ms = now_ms + pause_ms;
        return true;
}

void prune_report(struct history *h) {
        const struct early_pruning *e = &h->early;
        const bool full = h->shedding || h->drops_all;
        char user[48] = "";

        metric_add(h->config.metrics, METRIC_HISTORY_PRUNED_BY_SIZE, e->by_size);
        metric_add(h->config.metrics, METRIC_HISTORY_PRUNED_BY_COUNT, e->by_count);
        if (e->most > 0)
                (void)g_snprintf(user, sizeof(user), "; user %u lost most", e->uid);
        if (e->by_size > 0 && is_time_to_log(&h->size_log_due_ms, SIZE_LOG_MS))
                log_warning("store: versions pruned from the history before history_age_max, as "
                            "%s: %ju%s",
                            full ? "the disk is full" : "it exceeds history_bytes_max",
                            (uintmax_t)e->by_size, user);
        if (e->by_count > 0 && is_time_to_log(&h->count_log_due_ms, COUNT_LOG_MS))
                log_notice("store: versions pruned from the history before history_age_max, as "
                           "paths exceed history_versions_max: %ju",
                           (uintmax_t)e->by_count);
}
