/* history_merge.c: merges the rows of paths that have lost all their versions.
 *
 * Such a row says that the path's earlier states are unknown. A user who goes through many names
 * would fill the history with them. So they are replaced by one row per directory, that of the name
 * HISTORY_MERGED_NAME, with the latest of their floors. A comparison of the directory meets it like
 * any pruned path; a query of a path below it asks history_merged_above. A directory whose own row
 * is merged passes on all that is below it. */
#include "history_private.h"

#define ROWS_MIN 16u /* fewer keep their rows, which say exactly what is lost */

struct merged_row {
        struct history_merged floors;
        uint64_t count; /* of the rows that it can replace */
};

struct merging {
        GHashTable *rows; /* path -> struct merged_row */
        char last[LIMIT_PATH + 1];
        bool merged[LIMIT_PATH + 1]; /* by length: that beginning of `last` was a path to merge */
};

static void raise_floor(struct history_mark *floor, struct history_mark mark) {
        if (position_cmp(mark.pos, floor->pos) > 0)
                *floor = mark;
}

static char *merged_path(const char *path, size_t directory_len) {
        return g_strdup_printf("%.*s/" HISTORY_MERGED_NAME, (int)directory_len, path);
}

/* The row that replaces that of the path. Paths come in byte order. */
static struct merged_row *row_for(struct merging *m, const char *path) {
        const size_t len = strlen(path), last_len = strlen(m->last);
        size_t common = 0, directory_len = 0;

        while (common < last_len && path[common] == m->last[common])
                common++;
        memset(m->merged + common + 1, 0, (last_len - common) * sizeof(m->merged[0]));
        memcpy(m->last, path, len + 1);
        m->merged[len] = true;
        for (size_t i = 1; i < len && !(path[i] == '/' && m->merged[i]); i++)
                directory_len = path[i] == '/' ? i : directory_len;

        g_autofree char *target = merged_path(path, directory_len);
        struct merged_row *row = g_hash_table_lookup(m->rows, target);
        if (!row) {
                row = NEW(struct merged_row);
                g_hash_table_insert(m->rows, g_steal_pointer(&target), row);
        }
        return row;
}

/* The first pass counts, and the second removes. */
static errint_t visit_rows(struct pruning *p, GHashTable *rows, bool existing, bool removes) {
        cleanup_free struct merging *m = NEW(struct merging);
        const struct history_entry *x = &p->entry;
        char path[LIMIT_PATH + 1] = "/";
        errint_t r = 0;

        m->rows = rows;
        while (r == 0 && (r = history_db_next_entry(p->home, path, path, &p->entry)) == 0) {
                if (x->n > 0 || path[1] == '/' ||
                    !(x->deleted || existing || history_path_is_merged(path)))
                        continue;
                struct merged_row *row = row_for(m, path);
                row->count += !removes;
                if (!removes || row->count < ROWS_MIN)
                        continue;
                raise_floor(x->deleted ? &row->floors.deleted : &row->floors.any, x->floor);
                p->meta.bytes -= MIN_OF(p->meta.bytes, history_entry_bytes(path));
                r = history_db_delete_entry(p->home, path);
        }
        return r == -ENOENT ? 0 : r;
}

static errint_t put_rows(struct pruning *p, GHashTable *rows) {
        struct history_entry *x = &p->entry;
        GHashTableIter all;
        gpointer path = NULL, value = NULL;
        errint_t r = 0;

        g_hash_table_iter_init(&all, rows);
        while (r == 0 && g_hash_table_iter_next(&all, &path, &value)) {
                const struct merged_row *row = value;
                if (row->count < ROWS_MIN)
                        continue;
                x->n = 0;
                x->deleted = row->floors.any.pos.seq == 0;
                x->floor = row->floors.deleted;
                raise_floor(&x->floor, row->floors.any);
                r = prune_restore(p, path);
        }
        return r;
}

errint_t prune_merge_rows(struct pruning *p, bool existing) {
        g_autoptr(GHashTable) rows = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free);
        errint_t r = visit_rows(p, rows, existing, false);

        if (r == 0)
                r = visit_rows(p, rows, existing, true);
        return r < 0 ? r : put_rows(p, rows);
}

bool history_path_is_merged(const char *path) {
        return g_str_has_suffix(path, "/" HISTORY_MERGED_NAME);
}

errint_t history_merged_above(struct history *h, const char *path, struct history_merged *ret) {
        cleanup_free struct history_entry *x = NEW(struct history_entry);

        *ret = (struct history_merged){0};
        HOLD(h->config.home_lock);
        if (h->unowned || h->salvage || !history_db_exists(h->config.home))
                return 0;
        for (const char *slash = path; slash && slash[1]; slash = strchr(slash + 1, '/')) {
                g_autofree char *row = merged_path(path, (size_t)(slash - path));
                errint_t r = history_db_get_entry(h->config.home, row, x);
                if (r < 0 && r != -ENOENT)
                        return r;
                if (r == 0)
                        raise_floor(x->deleted ? &ret->deleted : &ret->any, x->floor);
        }
        return 0;
}
