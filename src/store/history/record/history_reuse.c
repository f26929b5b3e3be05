/* history_reuse.c: marks the names that folded saves have used after versions of their own; see
 * history_is_reuse_mark. */
#include "history_record.h"

/* What the last version of a temporary name is. */
enum last_version { LAST_IS_STORED, LAST_IS_OWN, LAST_IS_MARK_OR_NONE };

static char *folded_name(const struct pending *p) {
        if (!(p->what & VERSION_MOVED_IN))
                return nullptr;
        const struct history_version v = pending_version(p);
        return v.temp_states_len > 0 ? history_temporary_path(&v, p->path) : nullptr;
}

/* Name -> enum last_version. */
static GHashTable *folded_names(const struct history *h, guint first) {
        GHashTable *names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);

        for (guint i = first; i < h->captured->len; i++) {
                const struct batch *b = h->captured->pdata[i];
                for (guint k = 0; k < b->versions->len; k++) {
                        char *name = folded_name(b->versions->pdata[k]);
                        if (name)
                                g_hash_table_insert(names, name, GINT_TO_POINTER(LAST_IS_STORED));
                }
        }
        return names;
}

static void set_last(GHashTable *names, const char *name, enum last_version last) {
        g_hash_table_insert(names, g_strdup(name), GINT_TO_POINTER(last));
}

static errint_t see_version(void *names, struct pending *p) {
        if (!g_hash_table_contains(names, p->path))
                return 0;
        const struct history_version v = pending_version(p);
        set_last(names, p->path, history_is_reuse_mark(&v) ? LAST_IS_MARK_OR_NONE : LAST_IS_OWN);
        return 0;
}

struct stored_reader {
        struct history_rows rows;
        struct history_entry *entry; /* nullptr: nothing is stored */
        bool is_damaged;
};

/* True also if the tables cannot tell: a needless mark only costs its bytes. */
static bool stored_last_is_own(struct stored_reader *s, const char *name) {
        CLEANUP(history_row_done) struct history_row row = {};

        if (!s->entry || s->is_damaged)
                return s->is_damaged;
        const errint_t r = history_db_get_entry(s->rows.home, name, s->entry);
        if (r < 0 || s->entry->n == 0)
                return r < 0 && r != -ENOENT;
        return history_rows_get(&s->rows, s->entry->refs[s->entry->n - 1].id, &row) < 0 ||
               !history_is_reuse_mark(&row.version);
}

/* Before the save, so that a checkpoint that is tried again adds no second one. */
static void insert_mark(struct history *h, struct batch *b, guint index, const char *name) {
        const struct history_version save = pending_version(b->versions->pdata[index]);
        const struct history_version mark = {
                .at = save.at, .node = save.node, .caller = save.caller, .what = VERSION_DELETED};

        HOLD(&h->lock);
        struct pending *p = pending_new(name, &mark, &h->version);
        g_ptr_array_insert(b->versions, (gint)index, p);
        b->memory += pending_memory(p);
        g_clear_pointer(&b->by_path, g_ptr_array_unref);
}

static void mark_batch(struct history *h, struct batch *b, GHashTable *names,
                       struct stored_reader *stored) {
        for (guint i = 0; i < b->versions->len; i++) {
                g_autofree char *name = folded_name(b->versions->pdata[i]);
                (void)see_version(names, b->versions->pdata[i]); /* cannot fail */
                if (!name)
                        continue;
                const enum last_version last = GPOINTER_TO_INT(g_hash_table_lookup(names, name));
                if (last == LAST_IS_MARK_OR_NONE)
                        continue;
                if (last == LAST_IS_OWN || stored_last_is_own(stored, name))
                        insert_mark(h, b, i++, name);
                set_last(names, name, LAST_IS_MARK_OR_NONE);
        }
        if (b->move)
                (void)pending_move_each(b->move, see_version, names); /* cannot fail */
}

void reuse_mark_captured(struct history *h, guint first) {
        g_autoptr(GHashTable) names = folded_names(h, first);

        if (g_hash_table_size(names) == 0)
                return;
        cleanup_free struct history_entry *entry =
                history_has_stored(h) ? NEW(struct history_entry) : nullptr;
        struct stored_reader stored = {.rows.home = h->config.home,
                                       .entry = entry,
                                       .is_damaged = h->salvage || h->unowned};
        for (guint i = first; i < h->captured->len; i++)
                mark_batch(h, h->captured->pdata[i], names, &stored);
        history_rows_done(&stored.rows);
}
