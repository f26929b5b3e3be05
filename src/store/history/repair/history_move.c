/* history_move.c: see history_move.h. */
#include "history_move.h"

#include "content/content_move.h"
#include "history/prune/history_survey.h"
#include "history_probe.h"
#include "history_rewrite.h"

/* Those of an older copy of the database lack the versions since. */
static bool is_current(struct history *h, const struct history_meta *meta) {
        HOLD(&h->lock);
        const struct batch *oldest = h->batches->pdata[0];

        return meta->serial + 1 >= oldest->serial;
}

static uint64_t count_lost(const struct history_scan *scan) {
        uint64_t lost = 0;

        for (guint i = 0; scan->faults > 0 && i < scan->versions->len; i++) {
                const struct scanned_version *v = &g_array_index(scan->versions, typeof(*v), i);
                lost += !v->path || v->lost || v->content_lost ||
                        (v->in_extents && !g_hash_table_contains(scan->places, &v->id));
        }
        return lost;
}

static void add_pending_extents(struct history *h, GArray *extents) {
        HOLD(&h->lock);
        h->is_copied = true;
        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                for (guint k = 0; k < b->versions->len; k++) {
                        const struct pending *v = b->versions->pdata[k];
                        if (v->content)
                                g_array_append_vals(extents, v->content->place.extents,
                                                    (guint)v->content->place.n_extents);
                }
        }
}

/* A scan keeps all rows in memory. */
static errint_t copy_by_scan(struct history *h, struct home *home, struct history_copy *ret) {
        CLEANUP(history_scan_freep) struct history_scan *scanned = NULL;
        errint_t r =
                h->salvage || h->unowned
                        ? 0
                        : history_scan(h->config.home, &(struct history_scan_ops){0}, &scanned);
        if (r == -ENOMEM)
                return r;
        const struct history_scan *scan = h->salvage ? h->salvage : scanned;
        ret->tables = scan && scan->has_meta && is_current(h, &scan->meta);
        ret->lost = ret->tables ? count_lost(scan) : h->unowned ? 0 : atomic_load(&h->stored);
        return ret->tables ? history_put_scan(h, scan, home) : 0;
}

static bool is_sound(struct history *h, struct history_meta *ret) {
        return !h->salvage && !h->unowned && history_db_get_meta(h->config.home, ret) == 0 &&
               is_current(h, ret) && history_probe(h->config.home, NULL, NULL);
}

errint_t history_copy(struct history *h, struct position pos, bool suspect, struct home *home,
                      struct content *content, struct history_copy *ret) {
        g_autoptr(GArray) extents = g_array_new(FALSE, FALSE, sizeof(struct oplog_extent));
        struct history_meta meta;
        errint_t r = 0;

        if (!h)
                return 0;
        *ret = (struct history_copy){.pos = pos, .commits = h->commits};
        if (!suspect && is_sound(h, &meta)) {
                ret->tables = true;
                h->stored_after = meta.count;
                r = history_db_copy(h->config.home, home);
        } else {
                r = copy_by_scan(h, home, ret);
        }
        if (r == 0 && ret->tables)
                r = history_db_extents(home, extents);
        if (r < 0)
                return r;
        ret->stored = ret->tables ? h->stored_after : 0;
        add_pending_extents(h, extents);
        return content_copy(h->config.content, content, (void *)extents->data, extents->len);
}

bool history_copy_is_current(struct history *h, const struct history_copy *copied) {
        return !h || h->commits == copied->commits;
}

void history_copy_abandon(struct history *h) {
        if (!h)
                return;
        HOLD(&h->lock);
        h->is_copied = false;
}

void history_moved(struct history *h, const struct history_copy *copied) {
        if (!h)
                return;
        history_copy_abandon(h);
        h->unowned = h->drops_all = h->pages_damaged = h->abandoned = false;
        g_clear_pointer(&h->salvage, history_scan_free);
        atomic_store(&h->stored, copied->stored);
        survey_free(steal_pointer(&h->survey));
        if (copied->tables)
                return;
        HOLD(&h->lock);
        struct batch *oldest = h->batches->pdata[0];
        if (oldest->reset)
                return;
        oldest->reset = true; /* the pending versions are all there is */
        oldest->begin = (struct history_mark){copied->pos, history_now()};
        if (oldest->versions->len > 0)
                oldest->begin.time = ((struct pending *)oldest->versions->pdata[0])->at.time;
}
