/* history_read.c: views of the history. Holds home_lock for one path at a time. */
#include "history_read.h"
#include "history/prune/history_contents.h"
#include "history/prune/history_gaps.h"
#include "history/record/history_record.h"
#include "history/repair/history_probe.h"
#include "history/repair/history_scan.h"
#include "history_search.h"

#include "base/env.h"
#include "base/failpoint.h"

#include <sys/stat.h>
#include <unistd.h>

#define RECORD_WAIT_MS 5000u
#define NEIGHBORS_MAX  512u /* rows and versions; see history_view_unfold */

struct forget {
        char request[HISTORY_FORGET_TEXT];
        struct position pos;
};

struct history_view {
        struct history *history;
        char *top;
        const GPtrArray *parts; /* while it is opened; may be NULL */
        struct history_span span;
        struct history_mark lost;
        struct timeline *timeline;
        bool verifies; /* contents */
        bool is_small; /* the stored history; see history_is_small */
        bool unfolds_by_position;
        uint64_t unfolded_to; /* then: the id up to which that is done */
        bool looks_back;
        uint64_t versions_max;
        uint64_t end_id;    /* stored versions from here on are in `pending`, or came later */
        GPtrArray *pending; /* copies of struct pending, by path */
        GArray *marks;      /* of all that wait, in order, with one per position */
        GArray *forgets;
        GPtrArray *unfolded; /* struct pending: the top's versions as a temporary file */
        struct history_mark unfolded_floor; /* of the files that it replaced */
        struct position neighbors_pruned;   /* up to here, folded versions may be gone */
        GHashTable *gap_ends; /* while unfolding: a neighbor -> the mark of its last gap */
        /* The latest stored version that was read only to find it too old. */
        uint64_t passed_id;
        struct position passed;
        struct history_search search; /* has the current path */
        struct history_rows stored;
        GArray *rows, *versions;
};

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

static guint pending_above(const struct history_view *v, const char *cursor) {
        return search_first_above(v->pending, offsetof(struct pending, path), cursor);
}

/* Takes the versions of v->search.path from the newest backwards. */
struct collection {
        struct history_view *view;
        struct position after, forgotten;
        struct history_mark floor;
        uint64_t saves; /* that are complete */
        guint unfolded; /* that are left */
        bool in_gap;    /* the oldest of the path's own versions so far ends a gap */
        bool reused;    /* it is a reuse mark */
};

/* Whether the save before the oldest version so far is wanted; see history_view_look_back. */
static bool wants_earlier(const struct collection *c) {
        const GArray *taken = c->view->versions;

        if (!c->view->looks_back || taken->len == 0)
                return false;
        const struct history_version *oldest =
                &g_array_index(taken, struct history_version, taken->len - 1);
        return oldest->step_back > 0 || (position_cmp(oldest->at.pos, c->after) > 0 &&
                                         oldest->what & (VERSION_DELETED | VERSION_MOVED_OUT));
}

/* False: no older one is wanted. */
static bool take(struct collection *c, const struct history_version *version) {
        /* The version that follows such a gap came after the snapshot. */
        const bool is_last_gap = gaps_is_placeholder(version) && c->view->versions->len == 0;

        if (position_cmp(version->at.pos, c->forgotten) <= 0 || c->saves == c->view->versions_max ||
            is_last_gap) {
                c->floor = version->at;
                return false;
        }
        if (position_cmp(version->at.pos, c->view->span.begin.pos) <= 0 ||
            (position_cmp(version->at.pos, c->after) <= 0 && !wants_earlier(c)))
                return false;
        g_array_append_vals(c->view->versions, version, 1);
        return true;
}

static bool take_unfolded(struct collection *c, struct position after) {
        for (; c->unfolded > 0; c->unfolded--) {
                struct history_version version =
                        pending_version(c->view->unfolded->pdata[c->unfolded - 1]);
                if (position_cmp(version.at.pos, after) <= 0)
                        break;
                version.in_gap = c->in_gap;
                version.folded_use_may_follow = true;
                if (!take(c, &version))
                        return false;
        }
        return true;
}

static bool collect(struct collection *c, const struct history_version *version) {
        struct history_version own = *version;

        own.folded_use_may_follow = c->reused;
        c->reused = history_is_reuse_mark(version);
        if (!take_unfolded(c, version->at.pos) || (!c->reused && !take(c, &own)))
                return false;
        c->saves += version->step_back == 0;
        c->in_gap = gaps_is_placeholder(version);
        return true;
}

/* Positions ascend with ids, so this version would end the collection and leave no trace. Not
 * reading it saves decoding a block per path, if the paths were not written in the order of names.
 */
static bool is_too_old(const struct collection *c, uint64_t id) {
        const struct history_view *v = c->view;

        return id <= v->passed_id && position_cmp(v->passed, c->after) <= 0 && c->unfolded == 0 &&
               v->forgets->len == 0 && c->saves < v->versions_max && !wants_earlier(c);
}

/* A checkpoint since the snapshot can have made a gap that begins among the view's stored versions
 * and ends after them. If it has not, *ret stays as it is. */
static errint_t find_late_gap(struct history_view *v, struct history_version *ret) {
        CLEANUP(history_row_done) struct history_row row = {};
        const struct history_entry *x = &v->search.entry;
        size_t first_late = x->n;

        while (first_late > 0 && x->refs[first_late - 1].id >= v->end_id)
                first_late--;
        if (first_late == x->n)
                return 0;
        const errint_t r = history_rows_get(&v->stored, x->refs[first_late].id, &row);
        if (r == 0 && gaps_is_placeholder(&row.version))
                *ret = gaps_placeholder(&row.version); /* which points to nothing in the row */
        return r == -ENOENT ? -EBADMSG : r;
}

/* False: no older one is wanted. */
static bool collect_pending(struct collection *c, guint from, guint to,
                            const struct history_version *late_gap) {
        while (to-- > from) {
                const struct history_version version = pending_version(c->view->pending->pdata[to]);
                if (position_cmp(version.at.pos, late_gap->at.pos) <= 0)
                        break;
                if (!collect(c, &version))
                        return false;
        }
        return !gaps_is_placeholder(late_gap) || collect(c, late_gap);
}

static errint_t collect_all(struct collection *c, guint from, guint to) {
        struct history_view *v = c->view;
        struct history_version late_gap = {};
        const errint_t error = find_late_gap(v, &late_gap);

        if (error < 0 || !collect_pending(c, from, to, &late_gap))
                return error;
        for (size_t i = v->search.entry.n; i-- > 0;) {
                struct history_row row = {0};
                if (v->search.entry.refs[i].id >= v->end_id)
                        continue;
                if (is_too_old(c, v->search.entry.refs[i].id))
                        return 0;
                errint_t r = history_rows_get(&v->stored, v->search.entry.refs[i].id, &row);
                if (r < 0)
                        return r == -ENOENT ? -EBADMSG : r;
                g_array_append_val(v->rows, row);
                if (row.id > v->passed_id && position_cmp(row.version.at.pos, c->after) <= 0) {
                        v->passed_id = row.id;
                        v->passed = row.version.at.pos;
                }
                if (!collect(c, &row.version))
                        return 0;
                if (c->reused)
                        continue;
                g_array_index(v->versions, struct history_version, v->versions->len - 1)
                        .content_damaged =
                        row.place.lost ||
                        (v->verifies && row.place.n_extents > 0 &&
                         history_verify_place(v->history->config.content, &row.place) == -EBADMSG);
        }
        (void)take_unfolded(c, c->floor.pos); /* there are no others */
        return 0;
}

static void reverse(struct history_version *versions, size_t n) {
        for (size_t i = 0; i < n / 2; i++) {
                const struct history_version first = versions[i];
                versions[i] = versions[n - 1 - i];
                versions[n - 1 - i] = first;
        }
}

/* See history_follows_gap. A placeholder is never the newest version. */
static void present_gaps(struct history_version *versions, size_t n) {
        for (size_t i = 0; i + 1 < n; i++) {
                struct history_version *v = &versions[i];
                if (!gaps_is_placeholder(v))
                        continue;
                v->what = v[1].was.mode == 0 ? VERSION_DELETED : VERSION_CONTENT;
                v->was = (struct path_state){.mode = v[1].was.mode ?: S_IFREG, .size = 1};
        }
}

errint_t history_view_next(struct history_view *v, const char *cursor, struct position after,
                           struct history_path *ret) {
        const guint from = pending_above(v, cursor);
        const struct pending *pending = from < v->pending->len ? v->pending->pdata[from] : NULL;
        const bool unfolds = v->unfolded->len > 0 && strcmp(cursor, v->top) < 0;

        pending = unfolds ? v->unfolded->pdata[0] : pending;
        g_array_set_size(v->rows, 0);
        g_array_set_size(v->versions, 0);
        HOLD(v->history->config.home_lock);
        errint_t r = search_next(&v->search, cursor, pending ? pending->path : nullptr);
        if (r == -ENOENT && !pending)
                history_trim_unpacked(v->history, UNPACKED_KEPT_BYTES);
        if (r < 0 && (r != -ENOENT || !pending))
                return noting_damage(v->history, r);
        if (pending && (r < 0 || strcmp(pending->path, v->search.path) < 0)) {
                (void)g_strlcpy(v->search.path, pending->path, sizeof(v->search.path));
                v->search.entry.floor = v->lost;
                v->search.entry.n = 0;
                r = v->search.wants != SEARCH_ALL &&
                                    v->end_id != 0 /* its row may have been skipped */
                            ? history_db_get_entry(v->stored.home, v->search.path, &v->search.entry)
                            : 0;
                if (r < 0 && r != -ENOENT)
                        return noting_damage(v->history, r);
        }
        struct collection c = {.view = v, .after = after, .floor = v->search.entry.floor};
        c.unfolded = unfolds ? v->unfolded->len : 0;
        if (position_cmp(after, v->span.begin.pos) < 0)
                c.after = v->span.begin.pos;
        for (guint i = 0; i < v->forgets->len; i++) {
                const struct forget *f = &g_array_index(v->forgets, struct forget, i);
                if (prune_forgets(f->request, v->search.path))
                        c.forgotten = f->pos;
        }
        r = v->search.wants == SEARCH_PRUNED
                    ? 0
                    : collect_all(&c, from, pending_above(v, v->search.path));
        reverse((void *)v->versions->data, v->versions->len);
        present_gaps((void *)v->versions->data, v->versions->len);
        /* Where the name seems to have been free, a pruned neighbor may have had it folded. */
        const struct history_version *first = v->versions->len ? (void *)v->versions->data : NULL;
        if (unfolds && (!first || first->was.mode == 0) &&
            position_cmp(v->unfolded_floor.pos, c.floor.pos) > 0)
                c.floor = v->unfolded_floor;
        if (position_cmp(c.floor.pos, v->span.begin.pos) <= 0)
                c.floor = (struct history_mark){0};
        *ret = (struct history_path){.path = v->search.path,
                                     .floor = c.floor,
                                     .versions = (void *)v->versions->data,
                                     .n = v->versions->len};
        return noting_damage(v->history, r);
}
