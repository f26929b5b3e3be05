/* history_prune.c: adds versions to their paths, and removes them.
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

/* --- the usage */

/* A sweep may still have to count the row. */
static bool is_counted(const struct pruning *p, const char *path) {
        return !p->usage.sweep.counts || strcmp(path, p->usage.sweep.cursor) <= 0;
}

static void count_bare(struct pruning *p, const char *path, struct position floor) {
        if (is_counted(p, path))
                p->usage.bare_bytes += history_entry_bytes(path);
        if (position_cmp(floor, p->usage.bare_floor) > 0)
                p->usage.bare_floor = floor;
}

static void uncount_bare(struct pruning *p, const char *path) {
        if (is_counted(p, path))
                p->usage.bare_bytes -= MIN_OF(p->usage.bare_bytes, history_entry_bytes(path));
}

/* `borrowed`: what each save may need besides, of contents under other names. */
static void note_if_busy(struct pruning *p, const char *path, const struct history_entry *x,
                         uint64_t borrowed) {
        uint64_t saves = 0, bytes = 0;

        for (size_t i = 0; i < x->n; i++) {
                saves += !x->refs[i].continues;
                bytes += x->refs[i].bytes;
        }
        if (x->n > 2)
                history_usage_note_busy(&p->usage, path, bytes + saves * borrowed);
}

void prune_count_entry(struct pruning *p, const char *path, const struct history_entry *x) {
        if (x->n == 0)
                count_bare(p, path, x->floor.pos);
        note_if_busy(p, path, x, 0);
}

/* --- the row of a path */

errint_t prune_put(struct pruning *p, const char *path) {
        struct history_entry *x = &p->entry;

        const errint_t r = x->n == 0 && !x->was_bare ? prune_note_emptied(p, path) : 0;
        if (r < 0)
                return r;
        if (x->was_bare)
                uncount_bare(p, path);
        x->was_bare = x->n == 0;
        if (x->was_bare)
                count_bare(p, path, x->floor.pos);
        pruned_paths_note_put(p->pruned_paths, path, x);
        return history_db_put_entry(p->home, path, x, p->into_segment);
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

bool prune_exceeds(const struct history_entry *x, uint64_t versions_max) {
        return count_excess(x, thin_capacity(versions_max)) > 0;
}

errint_t prune_to_count(struct pruning *p, const char *path, uint64_t versions_max) {
        const uint64_t capacity = thin_capacity(versions_max);
        errint_t r = 0;

        if (versions_max >= THIN_VERSIONS_MIN && prune_exceeds(&p->entry, versions_max))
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
        uint64_t borrowed = 0;
        errint_t r = history_db_get_entry(p->home, path, x);

        if (r == -ENOENT) {
                x->floor = p->meta.lost; /* it may have had a row before */
                x->n = 0;
                x->was_bare = false;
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
                if (versions[i]->borrows)
                        borrowed = pending_version(versions[i]).was.size;
        }
        r = prune_to_count(p, path, versions_max);
        note_if_busy(p, path, x, borrowed);
        while (count_excess(x, p->most_saves) > 0 && p->most_saves < versions_max)
                p->most_saves++;
        p->early->by_count += p->removed - removed;
        return r;
}

errint_t prune_restore(struct pruning *p, const char *path) {
        struct history_entry *x = &p->entry;

        p->meta.bytes += history_entry_bytes(path);
        x->was_bare = false;
        note_if_busy(p, path, x, 0);
        p->meta.count += x->n;
        for (size_t i = 0; i < x->n; i++)
                p->meta.bytes += x->refs[i].bytes;
        return prune_oldest(p, path, count_excess(x, thin_capacity(HISTORY_VERSIONS_MAX)));
}

errint_t prune_remove(struct pruning *p, const char *path) {
        if (p->entry.was_bare)
                uncount_bare(p, path);
        prune_refs(p, &p->entry, 0, p->entry.n);
        p->meta.bytes -= MIN_OF(p->meta.bytes, history_entry_bytes(path));
        pruned_paths_note_delete(p->pruned_paths, path);
        return history_db_delete_entry(p->home, path);
}

errint_t prune_remove_bare(struct pruning *p, const char *path) {
        p->entry.n = 0;
        p->entry.was_bare = true;
        return prune_remove(p, path);
}

/* --- forgetting */

bool prune_request_covers(const char *request, const char *path) {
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

bool prune_forgets(const char *request, const char *path) {
        return prune_request_covers(request, path) && history_forget_until(request) == 0;
}

bool history_forgets_with(const char *named, const char *path) {
        char request[HISTORY_FORGET_TEXT];

        history_forget_text(0, named, request);
        return prune_request_covers(request, path);
}

static bool is_not_forgotten(void *request, const char *path, const struct history_entry *x) {
        return x->n == 0 || !prune_forgets(*(const char **)request, path);
}

/* The request has only a hash of its path, so every row is read. */
errint_t prune_forget(struct pruning *p, const char *request) {
        char path[LIMIT_PATH + 1] = "";
        errint_t r = 0;

        if (history_forget_until(request) != 0)
                return contents_flush(p);
        while (r == 0) {
                r = history_db_each_entry(p->home, path, &p->entry, is_not_forgotten,
                                          (void *)&request);
                if (r == 0)
                        r = prune_oldest(p, path, p->entry.n);
        }
        return r == -ENOENT ? contents_flush(p) : r;
}

/* --- age */

static errint_t find_expired(void *pruning, const struct history_moment *m, struct position *pos) {
        struct pruning *p = pruning;
        struct history_mark found = {0};
        uint64_t id = 0;
        errint_t r = history_rows_find_time(&p->rows, p->meta.next_id, m, &id, &found);

        if (position_cmp(found.pos, *pos) > 0)
                *pos = found.pos;
        return r;
}

/* Bare rows expire only in a sweep, so this waits until a sixteenth of the age has piled up.
 * Readers leave out what is too old in the meantime. */
errint_t prune_move_beginning(struct pruning *p, uint64_t age, const struct timeline *t) {
        const struct history_mark begin = p->meta.span.begin;
        struct history_span overdue = p->meta.span;
        errint_t r = history_expire(t, age + age / 16, find_expired, p, &overdue);

        if (r < 0 || (position_cmp(overdue.begin.pos, begin.pos) == 0 &&
                      timestamp_cmp(overdue.begin.time, begin.time) <= 0))
                return r;
        if (p->usage.bare_bytes > 0)
                p->usage.sweep.active = true;
        return history_expire(t, age, find_expired, p, &p->meta.span);
}

/* --- reporting */

static bool is_time_to_log(uint64_t *due_ms, uint64_t pause_ms) {
        const uint64_t now_ms = env_now_ms();

        if (now_ms < *due_ms)
                return false;
        *due_ms = now_ms + pause_ms;
        return true;
}

static void log_by_size(struct early_pruning *e, const char *cause) {
        char user[48] = "";

        if (e->most > 0)
                (void)g_snprintf(user, sizeof(user), "; user %u lost most", e->uid);
        if (e->by_size > 0)
                log_warning("store: versions pruned from the history before history_age_max, as "
                            "%s: %ju%s",
                            cause, (uintmax_t)e->by_size, user);
        e->by_size = e->most = 0;
}

static void log_unlogged(struct unlogged_pruning *u, bool at_once) {
        if (u->by_full_disk.by_size > 0 &&
            (is_time_to_log(&u->disk_due_ms, SIZE_LOG_MS) || at_once))
                log_by_size(&u->by_full_disk, "the disk is full");
        if (u->by_limits.by_size > 0 && (is_time_to_log(&u->size_due_ms, SIZE_LOG_MS) || at_once))
                log_by_size(&u->by_limits, "it exceeds history_bytes_max");
        if (u->by_limits.by_count == 0 ||
            !(is_time_to_log(&u->count_due_ms, COUNT_LOG_MS) || at_once))
                return;
        log_notice("store: versions pruned from the history before history_age_max, as paths "
                   "exceed history_versions_max: %ju",
                   (uintmax_t)u->by_limits.by_count);
        u->by_limits.by_count = 0;
}

void history_log_pruned(struct history *h) {
        log_unlogged(&h->unlogged, true);
}

void prune_report(struct history *h) {
        const struct early_pruning *e = &h->early;
        const bool full = h->purpose == PURPOSE_FULL_DISK || h->drops_all;
        struct early_pruning *sum = full ? &h->unlogged.by_full_disk : &h->unlogged.by_limits;

        metric_add(h->config.metrics, METRIC_HISTORY_PRUNED_BY_SIZE, e->by_size);
        metric_add(h->config.metrics, METRIC_HISTORY_PRUNED_BY_COUNT, e->by_count);
        h->unlogged.by_limits.by_count += e->by_count;
        sum->by_size += e->by_size;
        if (e->most > sum->most) {
                sum->most = e->most;
                sum->uid = e->uid;
        }
        log_unlogged(&h->unlogged, full && !history_has_stored(h));
}
