/* history_rewrite.c: replaces damaged tables by new ones with all that a scan could save.
 *
 * What is lost is written down, so that readers and pruning only ever meet sound rows: a version
 * that a path names becomes a placeholder (VERSION_LOST), a content is marked as lost in its
 * record, and meta.lost covers the paths whose rows are gone. */
#include "history_rewrite.h"
#include "history/prune/history_contents.h"
#include "history_probe.h"

#include "base/env.h"
#include "base/log.h"

#include <sys/stat.h>

#define CHECK_SHARE 20u /* checks take at most one part in so many of the time */

struct rewriting {
        struct pruning *pruning;
        const struct history_scan *scan;
        struct history_block block;
        guint next_block;
        size_t next_item;
        struct enc version;
        errint_t error;
};

/* Ids must ascend from call to call. */
static const struct history_item *item_of(struct rewriting *w, uint64_t id) {
        for (;;) {
                for (; w->next_item < w->block.n; w->next_item++)
                        if (w->block.items[w->next_item].id == id)
                                return &w->block.items[w->next_item];
                if (w->next_block == w->scan->blocks->len)
                        return NULL;
                const struct scanned_block *b = w->scan->blocks->pdata[w->next_block++];
                history_block_done(&w->block);
                w->next_item = 0;
                if (history_block_decode(b->key, b->value, b->len, &w->block) < 0 &&
                    history_block_salvage(b->key, b->value, b->len, &w->block) < 0)
                        return NULL;
        }
}

static errint_t put_version(struct rewriting *w, const struct scanned_version *v) {
        const struct scanned_place *extents = g_hash_table_lookup(w->scan->places, &v->id);
        const struct history_item *item = v->lost ? NULL : item_of(w, v->id);
        struct history_version version = {
                .at = v->at, .what = VERSION_LOST, .was = {.mode = S_IFREG, .ino = v->ino}};
        struct history_new_row row = {.id = v->id, .ino = v->ino};
        uint64_t bytes = 0;

        if (!v->lost && (!item || history_item_decode(&w->block, item, &version, &row.place) < 0))
                return -EBADMSG;
        if (v->lost || v->content_lost || (v->in_extents && !extents))
                row.place = (struct history_place){.lost = v->indexed};
        else if (v->in_extents)
                row.place = extents->place;
        else if (item->inlined_len > 0)
                row.inlined = w->block.contents.data + item->inlined_at;
        if (item)
                row.label = history_item_label(&w->block, item);
        if (row.label.queue.kind == QUEUE_NONE)
                row.label.queue = queue_key_of(&version, row.place.stored_len);
        row.label.path = history_path_is_held(v->path) ? "" : v->path;
        enc_reset(&w->version);
        history_version_encode(&version, &w->version);
        dec_init(&row.version, w->version.data, w->version.len);
        return history_rows_add(&w->pruning->rows, &row, &bytes);
}

/* A path that had two rows may have more versions than one row holds; the oldest are pruned. */
static gboolean put_path(gpointer path, gpointer value, gpointer ctx) {
        struct rewriting *w = ctx;
        const struct scanned_path *x = value;
        struct history_entry *entry = &w->pruning->entry;

        entry->floor = x->floor;
        entry->deleted = x->deleted;
        entry->n = MIN_OF(x->n_refs, ARRAY_LEN(entry->refs));
        if (entry->n > 0)
                memcpy(entry->refs, x->refs + x->n_refs - entry->n,
                       entry->n * sizeof(entry->refs[0]));
        w->error = prune_restore(w->pruning, path);
        return w->error < 0;
}

static void free_unused_extents(const struct history_scan *scan, GArray *freed) {
        GHashTableIter places;
        gpointer value = NULL;

        g_hash_table_iter_init(&places, scan->places);
        while (g_hash_table_iter_next(&places, NULL, &value)) {
                const struct scanned_place *p = value;
                const struct scanned_version *v = history_scan_find(scan, p->id);
                if (!v || !v->path || !v->in_extents)
                        g_array_append_vals(freed, p->place.extents, (guint)p->place.n_extents);
        }
}

static errint_t put_all(struct pruning *p, const struct history_scan *scan) {
        struct rewriting w = {.pruning = p, .scan = scan};

        enc_init(&w.version, HISTORY_VALUE_MAX);
        for (guint i = 0; w.error == 0 && i < scan->versions->len; i++) {
                const struct scanned_version *v = &g_array_index(scan->versions, typeof(*v), i);
                if (v->path)
                        w.error = put_version(&w, v);
        }
        history_block_done(&w.block);
        enc_done(&w.version);
        if (w.error == 0)
                w.error = history_rows_flush(&p->rows);
        if (w.error == 0)
                history_scan_each_path(scan, put_path, &w);
        return w.error < 0 ? w.error : contents_flush(p);
}

errint_t history_put_scan(struct history *h, const struct history_scan *scan, struct home *home) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_MAINTENANCE);

        p->home = p->rows.home = home;
        p->meta = scan->meta;
        p->meta.count = p->meta.bytes = 0;
        errint_t r = history_db_create(home);
        if (r == 0)
                r = put_all(p, scan);
        if (r == 0)
                r = prune_put_messages(p, scan->messages);
        if (r == 0 && h->stored_timeline)
                r = history_db_put_timeline(home, p->meta.span.end.pos, h->stored_timeline);
        free_unused_extents(scan, p->freed);
        return r < 0 ? r : pruning_end(h, p);
}

errint_t history_rewrite(struct history *h) {
        errint_t r = history_drop_tables(h);

        if (r == 0)
                r = history_put_scan(h, h->salvage, h->config.home);
        h->abandons = h->pages_damaged; /* a new pruning has cleared it */
        return r;
}

/* --- when */

static void keep_first(void *first, const char *line) {
        if (!*(char **)first)
                *(char **)first = xstrdup(line);
}

/* Without its meta row, nothing says what the tables cover. */
static void start_anew(struct history *h) {
        log_warning("store: the history is damaged and starts anew; the tree is intact");
        h->unowned = true;
        HOLD(&h->lock);
        history_reset(h);
}

errint_t history_examine(struct history *h, bool suspect) {
        CLEANUP(history_scan_freep) struct history_scan *scan = NULL;
        cleanup_free char *first = NULL;

        if (h->unowned && suspect)
                h->pages_damaged = history_db_check(h->config.home, NULL) < 0;
        if (h->salvage || h->unowned)
                return 0;
        const uint64_t began_ms = env_now_ms();
        const struct history_scan_ops ops = {.fault = keep_first, .ctx = &first};
        const bool sound = !suspect && history_probe(h->config.home, NULL, NULL);
        errint_t r = sound ? 0 : history_scan(h->config.home, &ops, &scan);
        h->check_due_ms = began_ms + CHECK_SHARE * (env_now_ms() - began_ms);
        if (sound || r < 0)
                return r == -ENOENT ? 0 : r;
        if (scan->faults == 0 && !suspect)
                return 0;
        h->pages_damaged = history_db_check(h->config.home, NULL) < 0;
        if (!scan->has_meta) {
                start_anew(h);
                return 0;
        }
        const char *why = first ? first + strlen("history: ") : "a row cannot be found or written";
        log_warning("store: the history is damaged (%s); what is sound is kept, and the tree is "
                    "intact",
                    why);
        h->salvage = steal_pointer(&scan);
        return 0;
}

bool history_needs_rewrite(const struct history *h) {
        return h && h->salvage;
}

bool history_take_abandoned(struct history *h) {
        const bool abandoned = h && h->abandoned;

        if (h)
                h->abandoned = false;
        return abandoned;
}

bool history_was_at_fault(const struct history *h) {
        return h && h->at_fault;
}
