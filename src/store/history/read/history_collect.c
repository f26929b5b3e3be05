/* history_collect.c: the versions of a view's next path, from the tables and from what waits for a
 * checkpoint. Holds home_lock for one path at a time. */
#include "history/prune/history_contents.h"
#include "history/prune/history_gaps.h"
#include "history/record/history_record.h"
#include "history/repair/history_probe.h"
#include "history/repair/history_scan.h"
#include "history_view.h"

#include <sys/stat.h>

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
