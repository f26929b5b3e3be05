/* history_transaction.c: begins and ends a transaction on the tables; see history_prune.h. */
#include "history_prune.h"

#include "history/history_segments.h"
#include "history_survey.h"

errint_t history_drop_tables(struct history *h) {
        survey_free(steal_pointer(&h->survey));
        pruned_paths_note_drop(&h->pruned_paths);
        h->abandons = h->pages_damaged;
        return h->abandons ? history_db_abandon(h->config.home) : history_db_drop(h->config.home);
}

/* A lower limit counts once a checkpoint has it. A higher one counts at once, as does a hold. */
static void take_limits(struct history *h, struct pruning *p) {
        HOLD(&h->lock);
        const struct settings *captured = &h->captured_settings;
        const struct settings now = history_holds_limits(h->holds, h->settings);

        p->limits.bytes = MAX_OF(captured->history_bytes_max, now.history_bytes_max);
        p->limits.versions = MAX_OF(captured->history_versions_max, now.history_versions_max);
}

struct pruning *pruning_new(struct history *h, enum transaction_purpose purpose) {
        struct pruning *p = NEW(struct pruning);

        p->home = p->rows.home = h->config.home;
        p->freed = g_array_set_size(h->freed, 0);
        p->content = h->config.content;
        p->unneeded = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        p->evicted = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        p->lost = g_hash_table_new(NULL, NULL);
        p->rows.usage = &p->usage;
        history_usage_reset(&p->usage, true);
        take_limits(h, p);
        history_trim_unpacked(h, 0);
        p->pruned_paths = &h->pruned_paths;
        pruned_paths_settle(p->pruned_paths);
        h->purpose = purpose;
        h->stored_after = 0;
        h->maintenance_after = MAINTENANCE_NONE;
        h->abandons = false;
        p->early = memset(&h->early, 0, sizeof(h->early));
        return p;
}

void pruning_free(struct pruning *p) {
        history_rows_done(&p->rows);
        g_array_unref(p->unneeded);
        g_array_unref(p->evicted);
        g_hash_table_unref(p->lost);
        history_usage_done(&p->usage);
        free(p);
}

/* The meta row is read each time, as a commit that failed may have happened. Damaged tables are not
 * read at all, since SQLite may refuse all writes of a transaction that has met damage. */
errint_t pruning_begin(struct history *h, struct pruning *p) {
        errint_t r =
                h->salvage || h->pages_damaged ? -EBADMSG : history_db_get_meta(p->home, &p->meta);
        if (r == 0)
                r = history_db_get_usage(p->home, &p->meta, &p->usage);
        if (r < 0)
                p->meta = (struct history_meta){0};
        return r;
}

errint_t prune_put_messages(struct pruning *p, GTree *messages) {
        if (!messages)
                return 0;
        for (GTreeNode *at = g_tree_node_first(messages); at; at = g_tree_node_next(at))
                history_rows_note_position(&p->rows, *(struct position *)g_tree_node_key(at));
        return messages_put(p->home, messages);
}

errint_t pruning_end(struct history *h, struct pruning *p) {
        errint_t r = segments_exist(p->home, &p->meta.has_segments);

        if (r == 0)
                r = messages_prune(&p->rows, &p->meta, p->has_forgotten);
        if (r == 0)
                r = history_db_put_usage(p->home, &p->meta, &p->usage);
        if (r == 0)
                r = history_db_put_meta(p->home, &p->meta);
        h->stored_after = p->meta.count;
        h->maintenance_after = maintain_what_is_left(p);
        return r;
}
