/* history_read.c: views of the history. history_collect.c reads their paths. */
#include "history_read.h"
#include "history/prune/history_contents.h"
#include "history/prune/history_gaps.h"
#include "history/record/history_record.h"
#include "history/repair/history_probe.h"
#include "history/repair/history_scan.h"
#include "history_view.h"

#include "base/env.h"
#include "base/failpoint.h"

#include <sys/stat.h>
#include <unistd.h>

#define RECORD_WAIT_MS 5000u
#define NEIGHBORS_MAX  512u /* rows and versions; see history_view_unfold */

/* An operation is recorded just after it was applied. */
errint_t history_wait_for(struct history *h, struct position live) {
        for (unsigned waited = 0; waited < RECORD_WAIT_MS; waited++) {
                {
                        HOLD(&h->lock);
                        if (position_cmp(h->end.pos, live) >= 0 || h->end.pos.seq == live.seq)
                                return versions_enabled(&h->settings) ? 0 : -ENODATA;
                }
                (void)usleep(1000);
        }
        return -ESTALE;
}

/* The index of the first batch that counts and that the tables lack. Under both locks. */
guint history_first_pending(const struct history *h, uint64_t serial, bool *ret_tables_count) {
        guint first = 0;

        *ret_tables_count = true;
        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                if (b->serial <= serial) {
                        first = i + 1;
                } else if (b->reset) {
                        first = i;
                        *ret_tables_count = false;
                }
        }
        return first;
}

static errint_t get_meta(struct history *h, struct history_meta *meta) {
        if (h->unowned)
                return -ENOENT;
        if (h->salvage || h->met_damage)
                return -EBADMSG;
        return history_db_get_meta(h->config.home, meta);
}

/* A lookup cannot always tell a row that damage hides from one that never was, so readers scan a
 * small history as often as that costs little. A large one is left to the scrubs. */
errint_t history_read_meta(struct history *h, struct history_meta *meta) {
        errint_t r = get_meta(h, meta);

        if ((r < 0 && r != -ENOENT) ||
            (r == 0 && history_is_small(meta) && env_now_ms() >= h->check_due_ms)) {
                h->met_damage = false;
                r = h->config.repair(h->config.ctx);
                if (r == 0)
                        r = get_meta(h, meta);
        }
        if (r != 0)
                *meta = (struct history_meta){0};
        return r == -ENOENT ? 0 : r;
}

/* After a read has met damage, the next view begins with a scan. Under home_lock. */
errint_t noting_damage(struct history *h, errint_t r) {
        if (r == -EBADMSG || r == -EIO)
                h->met_damage = true;
        return r;
}

/* --- views */

static bool is_in_parts(const struct history_view *v, const char *path) {
        if (!v->parts || strcmp(path, v->top) == 0)
                return true;
        const guint above = search_first_above(v->parts, 0, path);
        if (above == 0)
                return false;
        const char *part = v->parts->pdata[above - 1];
        return strcmp(path, part) == 0 ||
               (g_str_has_prefix(path, part) && g_str_has_suffix(part, "/"));
}

static errint_t copy_version(void *view, struct pending *p) {
        struct history_view *v = view;

        if (p->what & VERSION_MOVED_IN && !history_path_within(p->path, v->top)) {
                const struct history_version version = pending_version(p);
                (void)temporary_unfold(v->top, p->path, &version, v->unfolded);
        }
        if (p->path_len == 0 || !is_in_parts(v, p->path) || !history_path_within(p->path, v->top))
                return 0;
        struct pending *copy = xmalloc(sizeof(*p) + p->size);
        *copy = (struct pending){.at = p->at, .size = p->size, .path_len = p->path_len};
        memcpy(copy->path, p->path, p->size);
        g_ptr_array_add(v->pending, copy);
        return 0;
}

static errint_t copy_moved(void *view, struct pending *p) {
        GArray *marks = ((struct history_view *)view)->marks;

        if (marks->len == 0 ||
            position_cmp(g_array_index(marks, struct history_mark, marks->len - 1).pos,
                         p->at.pos) != 0)
                g_array_append_val(marks, p->at);
        return copy_version(view, p);
}

static void copy_batch(struct history_view *v, const struct batch *b) {
        history_span_add(&v->span, b);
        for (guint i = 0; i < b->versions->len; i++) {
                struct pending *p = b->versions->pdata[i];
                if (position_cmp(p->at.pos, v->history->end.pos) > 0)
                        break; /* its operation is being recorded */
                g_array_append_val(v->marks, p->at);
                (void)copy_version(v, p); /* cannot fail */
        }
        if (b->move && position_cmp(b->move->common.at.pos, v->history->end.pos) <= 0)
                (void)pending_move_each(b->move, copy_moved, v); /* cannot fail */
        if (b->forget[0]) {
                struct forget f = {.pos = b->end.pos};
                memcpy(f.request, b->forget, sizeof(f.request));
                g_array_append_val(v->forgets, f);
        }
}

static errint_t take_snapshot(struct history_view *v, uint64_t *ret_age) {
        struct history *h = v->history;
        struct history_meta meta;
        bool tables_count = false;

        HOLD_AS(home, h->config.home_lock);
        failpoint_pause("history.read");
        errint_t r = history_read_meta(h, &meta);
        if (r < 0)
                return noting_damage(h, r);
        HOLD(&h->lock);
        history_observe_clock(h);
        v->timeline = timeline_copy(h->timeline);
        v->span = meta.span;
        v->is_small = history_is_small(&meta);
        for (guint i = history_first_pending(h, meta.serial, &tables_count); i < h->batches->len;
             i++)
                copy_batch(v, h->batches->pdata[i]);
        v->span.end = h->end;
        v->end_id = tables_count ? meta.next_id : 0;
        v->lost = tables_count ? meta.lost : (struct history_mark){0};
        const struct settings limits = history_holds_limits(h->holds, h->settings);
        /* Only a checkpoint can tell which versions a higher limit takes. */
        v->versions_max = limits.history_versions_max < THIN_VERSIONS_MIN
                                  ? limits.history_versions_max
                                  : UINT64_MAX;
        *ret_age = limits.history_age_max;
        return 0;
}

static void row_clear(void *row) {
        history_row_done(row);
}

static errint_t find_expired(void *view, const struct history_moment *m, struct position *pos) {
        return history_view_position(view, m, pos);
}

errint_t history_view_open(struct history *h, const char *top, struct position live,
                           struct history_view **ret) {
        return history_view_open_parts(h, top, nullptr, live, ret);
}

errint_t history_view_open_parts(struct history *h, const char *top, const GPtrArray *parts,
                                 struct position live, struct history_view **ret) {
        errint_t r = h ? history_wait_for(h, live) : -ESTALE;
        uint64_t age = 0;

        if (r < 0)
                return r;
        CLEANUP(history_view_closep) struct history_view *v = NEW(struct history_view);
        v->history = h;
        v->stored.home = h->config.home;
        v->stored.shared = h->unpacked;
        v->top = xstrdup(top);
        v->pending = g_ptr_array_new_with_free_func(free);
        v->unfolded = g_ptr_array_new_with_free_func(free);
        v->gap_ends = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        v->marks = g_array_new(FALSE, FALSE, sizeof(struct history_mark));
        v->forgets = g_array_new(FALSE, FALSE, sizeof(struct forget));
        v->rows = g_array_new(FALSE, FALSE, sizeof(struct history_row));
        g_array_set_clear_func(v->rows, row_clear);
        v->versions = g_array_new(FALSE, FALSE, sizeof(struct history_version));
        v->parts = parts;
        r = take_snapshot(v, &age);
        v->parts = nullptr;
        if (r < 0)
                return r;
        failpoint_pause("history.view");
        g_ptr_array_sort(v->pending, pending_by_path); /* stable */
        v->search.history = h;
        v->search.rows = &v->stored;
        v->search.top = v->top;
        v->search.end_id = v->end_id;
        r = history_expire(v->timeline, age, find_expired, v, &v->span);
        if (r == 0)
                *ret = steal_pointer(&v);
        return r;
}

void history_view_close(struct history_view *v) {
        if (!v)
                return;
        g_ptr_array_unref(v->pending);
        g_ptr_array_unref(v->unfolded);
        search_done(&v->search);
        g_hash_table_unref(v->gap_ends);
        g_array_unref(v->marks);
        g_array_unref(v->forgets);
        g_array_unref(v->rows);
        g_array_unref(v->versions);
        history_rows_done(&v->stored);
        timeline_free(v->timeline);
        free(v->top);
        free(v);
}

const struct history_span *history_view_span(const struct history_view *v) {
        return &v->span;
}

struct history_mark history_view_lost(const struct history_view *v) {
        return position_cmp(v->lost.pos, v->span.begin.pos) > 0 ? v->lost
                                                                : (struct history_mark){0};
}

void history_view_verify_contents(struct history_view *v) {
        v->verifies = true;
}

static void note_pruned_neighbor(struct history_view *v, struct position up_to) {
        if (position_cmp(up_to, v->neighbors_pruned) > 0)
                v->neighbors_pruned = up_to;
}

static bool see_neighbor(void *view, const char *path, const struct history_entry *x) {
        struct history_view *v = view;

        if (strcmp(path, v->top) != 0)
                note_pruned_neighbor(v, x->floor.pos);
        return true;
}

static void unfold_row(void *view, const char *path, const struct history_row *row) {
        struct history_view *v = view;

        if (row->version.what == VERSION_LOST && strcmp(path, v->top) != 0)
                note_pruned_neighbor(v, row->version.at.pos);
        if (row->id >= v->end_id)
                return; /* it counts only as the end of a gap; see find_late_gap */
        if (gaps_is_placeholder(&row->version))
                g_hash_table_insert(v->gap_ends, g_strdup(path),
                                    g_memdup2(&row->version.at, sizeof(row->version.at)));
        if (!temporary_unfold(v->top, path, &row->version, v->unfolded) ||
            history_db_get_entry(v->stored.home, path, &v->search.entry) < 0)
                return;
        const struct history_mark *floor =
                g_hash_table_lookup(v->gap_ends, path) ?: &v->search.entry.floor;
        if (position_cmp(floor->pos, v->unfolded_floor.pos) > 0)
                v->unfolded_floor = *floor;
}

static gint pending_by_position(gconstpointer a, gconstpointer b) {
        return position_cmp((*(struct pending *const *)a)->at.pos,
                            (*(struct pending *const *)b)->at.pos);
}

errint_t history_view_unfold(struct history_view *v) {
        g_autofree char *directory = g_strndup(v->top, (size_t)(strrchr(v->top, '/') - v->top));

        if (v->end_id == 0 || !v->top[1])
                return 0;
        HOLD(v->history->config.home_lock);
        const bool is_known = v->pending->len > 0 ||
                              history_db_get_entry(v->stored.home, v->top, &v->search.entry) == 0;
        struct history_selection neighbors = {.directory = directory, .wants = see_neighbor};
        if (is_known && !v->is_small)
                neighbors.most = NEIGHBORS_MAX;
        errint_t r = history_rows_each(&v->stored, &neighbors, unfold_row, v);
        g_ptr_array_sort(v->unfolded, pending_by_position);
        v->unfolds_by_position = r == -E2BIG;
        if (v->unfolds_by_position) /* not all of them were seen */
                note_pruned_neighbor(v, v->span.end.pos);
        return r == -E2BIG ? 0 : noting_damage(v->history, r);
}

/* A temporary file is folded into one of the next few versions. Positions must ascend. */
errint_t history_view_unfold_at(struct history_view *v, struct position pos) {
        uint64_t id = 0;

        if (!v->unfolds_by_position)
                return 0;
        HOLD(v->history->config.home_lock);
        errint_t r = history_rows_find_position(&v->stored, v->end_id, pos, &id);
        v->unfolded_to = MAX_OF(v->unfolded_to, id);
        for (unsigned i = 0; r == 0 && i <= TEMP_LOOKBACK; i++) {
                CLEANUP(history_row_done) struct history_row row = {0};
                r = history_rows_next(&v->stored, v->unfolded_to, &row);
                if (r < 0 || row.id >= v->end_id)
                        break;
                if (row.label.path[0])
                        unfold_row(v, row.label.path, &row);
                v->unfolded_to = row.id;
        }
        g_ptr_array_sort(v->unfolded, pending_by_position);
        return r == -ENOENT ? 0 : noting_damage(v->history, r);
}

struct position history_view_neighbors_pruned(const struct history_view *v) {
        return v->neighbors_pruned;
}

const struct timeline *history_view_timeline(const struct history_view *v) {
        return v->timeline;
}

struct history_mark history_view_back(struct history_view *v, uint64_t count) {
        CLEANUP(history_row_done) struct history_row row = {0};

        if (count < v->marks->len)
                return g_array_index(v->marks, struct history_mark, v->marks->len - 1 - count);
        count -= v->marks->len;
        HOLD(v->history->config.home_lock);
        if (count >= v->end_id || history_rows_next(&v->stored, v->end_id - 1 - count, &row) < 0)
                return (struct history_mark){0};
        return row.version.at;
}

bool history_view_has_several(struct history_view *v, struct position pos) {
        CLEANUP(history_row_done) struct history_row previous = {0};
        uint64_t id = 0, n = 0;

        for (guint i = 0; i < v->marks->len; i++)
                n += position_cmp(g_array_index(v->marks, struct history_mark, i).pos, pos) == 0;
        HOLD(v->history->config.home_lock);
        return n > 1 || (history_rows_find_position(&v->stored, v->end_id, pos, &id) == 0 &&
                         id > 1 && history_rows_get(&v->stored, id - 1, &previous) == 0 &&
                         position_cmp(previous.version.at.pos, pos) == 0);
}

static gboolean copy_message(gpointer pos, gpointer text, gpointer messages) {
        history_messages_add(messages, *(struct position *)pos, text);
        return FALSE;
}

errint_t history_view_messages(struct history_view *v, struct position after, GTree **ret) {
        g_autoptr(GTree) messages = history_messages_new();
        struct history *h = v->history;

        HOLD_AS(home, h->config.home_lock);
        if (!h->unowned) {
                const errint_t r = messages_get(h->config.home, after, messages);
                if (r < 0)
                        return noting_damage(h, r);
        }
        HOLD(&h->lock);
        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                if (b->messages)
                        g_tree_foreach(b->messages, copy_message, messages);
        }
        *ret = g_steal_pointer(&messages);
        return 0;
}

errint_t history_view_position(struct history_view *v, const struct history_moment *m,
                               struct position *ret) {
        struct history_mark found = v->span.begin;
        uint64_t id = 0;
        guint i = v->marks->len;

        while (i > 0 &&
               !history_moment_includes(m, g_array_index(v->marks, struct history_mark, i - 1)))
                i--;
        if (i > 0) {
                found = g_array_index(v->marks, struct history_mark, i - 1);
        } else {
                HOLD(v->history->config.home_lock);
                errint_t r = history_rows_find_time(&v->stored, v->end_id, m, &id, &found);
                if (r < 0)
                        return noting_damage(v->history, r);
        }
        for (const struct history_gap *g = v->span.gaps; g < v->span.gaps + v->span.n_gaps; g++) {
                const struct history_mark edge =
                        history_moment_includes(m, g->to) ? g->to : g->from;
                if (history_moment_includes(m, edge) && position_cmp(edge.pos, found.pos) > 0)
                        found = edge;
        }
        *ret = position_cmp(found.pos, v->span.begin.pos) > 0 ? found.pos : v->span.begin.pos;
        return 0;
}

static errint_t stored_neighbors(struct history_view *v, struct position pos,
                                 struct position *before, struct position *after) {
        CLEANUP(history_row_done) struct history_row last = {}, next = {};
        uint64_t id = 0;

        HOLD(v->history->config.home_lock);
        errint_t r = history_rows_find_position(&v->stored, v->end_id, pos, &id);
        if (r == 0 && id != 0)
                r = history_rows_get(&v->stored, id, &last);
        if (r == 0 && id + 1 < v->end_id)
                r = history_rows_next(&v->stored, id, &next);
        if (last.id != 0)
                *before = last.version.at.pos;
        if (next.id != 0)
                *after = next.version.at.pos;
        return r == -ENOENT ? 0 : noting_damage(v->history, r);
}

static void narrow(struct position known, struct position pos, struct position *before,
                   struct position *after) {
        if (position_cmp(known, pos) <= 0 && position_cmp(known, *before) > 0)
                *before = known;
        if (position_cmp(known, pos) > 0 && position_cmp(known, *after) < 0)
                *after = known;
}

/* Sequences ascend over all epochs, so that of `pos` lies between those of its neighbors. The
 * beginning of the next epoch is one of these, so a position beyond the end of its own fails. */
errint_t history_view_check(struct history_view *v, struct position pos) {
        struct position before = {0}, after = {UINT64_MAX, UINT64_MAX};
        size_t n_epochs = 0;
        const struct position *epochs = timeline_epochs(v->timeline, &n_epochs);
        errint_t r = stored_neighbors(v, pos, &before, &after);

        if (r < 0)
                return r;
        for (size_t i = 0; i < n_epochs; i++)
                narrow(epochs[i], pos, &before, &after);
        narrow(v->span.begin.pos, pos, &before, &after);
        narrow(v->span.end.pos, pos, &before, &after);
        for (guint i = 0; i < v->marks->len; i++)
                narrow(g_array_index(v->marks, struct history_mark, i).pos, pos, &before, &after);
        for (const struct history_gap *g = v->span.gaps; g < v->span.gaps + v->span.n_gaps; g++) {
                if (g->patterns[0])
                        continue;
                /* Across a gap the sequence can go back, if the cluster discarded operations. */
                if (position_cmp(g->from.pos, pos) <= 0 && position_cmp(pos, g->to.pos) < 0)
                        return 0;
                narrow(g->from.pos, pos, &before, &after);
                narrow(g->to.pos, pos, &before, &after);
        }
        /* If the end of its epoch was forgotten, only a neighbor can confirm it. */
        if (n_epochs == TIMELINE_EPOCHS_MAX && pos.epoch < epochs[0].epoch &&
            after.epoch > pos.epoch && pos.seq > before.seq)
                return -ENOENT;
        return before.seq <= pos.seq && pos.seq <= after.seq ? 0 : -ENOENT;
}

void history_view_narrow(struct history_view *v, struct position after) {
        if (v->search.wants == SEARCH_PRUNED)
                return;
        HOLD(v->history->config.home_lock);
        search_want_changed(&v->search, after);
        v->passed_id = v->search.after_id;
        v->passed = v->search.after;
}

/* In the other cases, a floor comes from versions that only the next checkpoint removes. */
void history_view_only_floors(struct history_view *v, struct position after) {
        if (v->forgets->len > 0 || v->versions_max != UINT64_MAX || v->unfolded->len > 0)
                return;
        HOLD(v->history->config.home_lock);
        search_want_pruned(&v->search, after);
}

void history_view_look_back(struct history_view *v) {
        v->looks_back = true;
}
