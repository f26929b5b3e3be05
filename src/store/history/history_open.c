/* history_open.c: opens and closes the history, with the parts that its subfolders own. See
 * history.c. */
#include "history/prune/history_prune.h"
#include "history/prune/history_survey.h"
#include "history/record/history_announced.h"
#include "history/record/history_saves.h"
#include "history/repair/history_scan.h"
#include "history_private.h"
#include "history_segments.h"

#include "base/log.h"

/* Extents that are not in the file, or that the tree uses, cannot hold an old content. */
static gboolean is_unusable(gpointer id, gpointer place, gpointer content) {
        const struct history_place *p = &((struct scanned_place *)place)->place;

        (void)id;
        return content_mark_used(content, p->extents, p->n_extents) < 0;
}

static errint_t load_damaged(struct history *h, struct position pos, struct history_meta *meta) {
        errint_t r = history_examine(h, true);

        if (r < 0 || !h->salvage)
                return r < 0 ? r : -EBADMSG;
        *meta = h->salvage->meta;
        if (!history_ends_at(meta->span.end.pos, pos)) {
                g_clear_pointer(&h->salvage, history_scan_free);
                return -ESTALE;
        }
        (void)g_hash_table_foreach_remove(h->salvage->places, is_unusable, h->config.content);
        return 0;
}

static errint_t load(struct history *h, struct position pos, struct history_meta *meta) {
        g_autoptr(GArray) extents = g_array_new(FALSE, FALSE, sizeof(struct oplog_extent));
        errint_t r = history_db_get_meta(h->config.home, meta);

        if (r == 0 && !history_ends_at(meta->span.end.pos, pos))
                return -ESTALE;
        if (r == 0)
                r = segments_exist(h->config.home, &meta->has_segments); /* reads their ranges */
        if (r == 0)
                r = history_db_extents(h->config.home, extents);
        if (r == 0)
                r = content_mark_used(h->config.content, (void *)extents->data, extents->len);
        return r == -EBADMSG || r == -EIO ? load_damaged(h, pos, meta) : r;
}

/* Stored starts count only if nothing has happened since they were written. A release without them
 * may have run meanwhile. */
static void load_grant_starts(struct history *h, const struct tree *tree, bool has_tables) {
        cleanup_free struct grant_stamps *stamps = grant_stamps_of(tree);

        if (!has_tables ||
            history_db_get_grant_starts(h->config.home, h->end.pos, &h->grant_starts) < 0)
                h->grant_starts = grant_starts_new();
        grant_starts_update(h->grant_starts, stamps, h->end);
}

errint_t history_open(const struct history_config *config, const struct state *state,
                      struct history **ret) {
        struct history *h = NEW(struct history);
        struct history_meta meta = {0};

        h->config = *config;
        h->holds = history_holds_load(config->db);
        enc_init(&h->version, HISTORY_VALUE_MAX);
        enc_init(&h->temp_states, HISTORY_VALUE_MAX);
        (void)pthread_mutex_init(&h->lock, NULL);
        h->settings = h->captured_settings = *tree_settings(state->tree);
        h->batches = g_ptr_array_new_with_free_func(batch_free);
        h->captured = g_ptr_array_new();
        h->timeline = timeline_new();
        h->saves = saves_new();
        h->announced = announced_new();
        h->skew_reports = skew_reports_new();
        h->unneeded = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        h->freed = g_array_new(FALSE, FALSE, sizeof(struct oplog_extent));
        struct batch *first = batch_add(h, 0);
        errint_t r = load(h, state->pos, &meta);
        if (r < 0 && r != -ENOENT && r != -ESTALE && r != -EBADMSG) {
                history_close(h);
                return r;
        }
        if (r == -ESTALE)
                log_warning("store: the history is damaged and starts anew; the tree is intact");
        first->serial = meta.serial + 1;
        h->end = r == 0 ? meta.span.end : (struct history_mark){state->pos, history_now()};
        h->unowned = r < 0 && r != -ENOENT;
        h->fresh = r < 0;
        if (r == -ENOENT)
                pruned_paths_set_empty(&h->pruned_paths);
        atomic_store(&h->stored, r == 0 ? meta.count : h->unowned);
        if (r < 0)
                history_reset(h);
        load_grant_starts(h, state->tree, r == 0 && !h->salvage);
        if (!h->unowned)
                history_load_timeline(h, r == 0 ? &meta.span : NULL);
        *ret = h;
        return 0;
}

void history_replayed(struct history *h) {
        if (!h)
                return;
        history_resume_maintenance(h);
        HOLD(&h->lock);
        timeline_free(steal_pointer(&h->later_skews));
        history_observe_clock(h);
}

void history_close(struct history *h) {
        if (!h)
                return;
        history_log_pruned(h);
        g_ptr_array_unref(h->captured);
        g_ptr_array_unref(h->batches);
        g_array_unref(h->freed);
        survey_free(h->survey);
        history_trim_unpacked(h, 0);
        pruned_paths_done(&h->pruned_paths);
        skew_reports_free(h->skew_reports);
        timeline_free(h->later_skews);
        saves_free(h->saves);
        announced_free(h->announced);
        g_hash_table_destroy(h->unneeded);
        history_scan_free(h->salvage);
        timeline_free(h->timeline);
        timeline_free(h->captured_timeline);
        timeline_free(h->stored_timeline);
        grant_starts_free(h->grant_starts);
        grant_starts_free(h->captured_grant_starts);
        history_holds_free(h->holds);
        enc_done(&h->version);
        enc_done(&h->temp_states);
        (void)pthread_mutex_destroy(&h->lock);
        free(h);
}
