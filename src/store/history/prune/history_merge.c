/* history_merge.c: merges the rows of paths that have lost all their versions.
 *
 * Such a row says that the path's earlier states are unknown. A user who goes through many names
 * would fill the history with them. So they are replaced by one row per directory, that of the name
 * HISTORY_MERGED_NAME, with the latest of their floors. A comparison of the directory meets it like
 * any pruned path; a query of a path below it asks history_merged_above. A directory whose own row
 * is merged passes on all that is below it.
 *
 * Each level merges more, and so says less exactly what is lost:
 *   1          the rows of deleted paths
 *   2          those of existing paths too
 *   3 and up   into a directory that is further up by one with each level
 *   the last   all of them, into the root */
#include "history_prune.h"

#include "history/history_segments.h"

#define ROWS_MIN 16u /* fewer keep their rows, which say exactly what is lost */

struct merged_row {
        struct history_merged floors;
        GPtrArray *paths; /* of the rows that it can replace */
};

struct merging {
        unsigned level;
        GHashTable *rows; /* path -> struct merged_row */
        char last[LIMIT_PATH + 1];
        bool merged[LIMIT_PATH + 1]; /* by length: that beginning of `last` was a path to merge */
};

static void merged_row_free(void *row) {
        g_ptr_array_unref(((struct merged_row *)row)->paths);
        free(row);
}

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
        for (unsigned level = 2; level < m->level && directory_len > 0; level++)
                directory_len = (size_t)((const char *)memrchr(path, '/', directory_len) - path);
        if (m->level == MERGE_LEVEL_MAX)
                directory_len = 0;

        g_autofree char *target = merged_path(path, directory_len);
        struct merged_row *row = g_hash_table_lookup(m->rows, target);
        if (!row) {
                row = NEW(struct merged_row);
                row->paths = g_ptr_array_new();
                g_hash_table_insert(m->rows, g_steal_pointer(&target), row);
        }
        return row;
}

static void add_row(struct merging *m, const struct bare_row *bare) {
        if (!bare->path[1] ||
            (m->level == 1 && !bare->deleted && !history_path_is_merged(bare->path)))
                return;
        struct merged_row *row = row_for(m, bare->path);

        g_ptr_array_add(row->paths, bare->path);
        /* Further up, the row also stands for the directories in between, which may exist. */
        raise_floor(bare->deleted && m->level <= 2 ? &row->floors.deleted : &row->floors.any,
                    bare->floor);
}

/* An earlier call may have made the row already. */
static errint_t put_row(struct pruning *p, const char *path, struct merged_row *row) {
        struct history_entry *x = &p->entry;
        errint_t r = history_db_get_entry(p->home, path, x);

        if (r == 0) {
                raise_floor(x->deleted ? &row->floors.deleted : &row->floors.any, x->floor);
                r = prune_remove(p, path);
        }
        if (r < 0 && r != -ENOENT)
                return r;
        x->n = 0;
        x->deleted = row->floors.any.pos.seq == 0;
        x->floor = row->floors.deleted;
        raise_floor(&x->floor, row->floors.any);
        return prune_restore(p, path);
}

static errint_t merge(struct pruning *p, const GArray *bare, unsigned level, guint rows_min) {
        g_autoptr(GHashTable) rows =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, merged_row_free);
        cleanup_free struct merging *m = NEW(struct merging);
        gpointer path = NULL, value = NULL;
        GHashTableIter all;
        errint_t r = 0;

        m->level = level;
        m->rows = rows;
        for (guint i = 0; i < bare->len; i++)
                add_row(m, &g_array_index(bare, struct bare_row, i));
        /* All go before any is written, as one directory's new row may replace a merged one. */
        g_hash_table_iter_init(&all, rows);
        while (r == 0 && g_hash_table_iter_next(&all, NULL, &value)) {
                const GPtrArray *paths = ((const struct merged_row *)value)->paths;
                if (paths->len < rows_min) {
                        g_hash_table_iter_remove(&all);
                        continue;
                }
                for (guint i = 0; r == 0 && i < paths->len; i++)
                        r = prune_remove_bare(p, paths->pdata[i]);
        }
        g_hash_table_iter_init(&all, rows);
        while (r == 0 && g_hash_table_iter_next(&all, &path, &value))
                r = put_row(p, path, value);
        return r;
}

errint_t prune_merge_rows(struct pruning *p, const GArray *bare, unsigned level) {
        return merge(p, bare, level, level < MERGE_LEVEL_MAX ? ROWS_MIN : 1);
}

static void bare_row_clear(void *row) {
        g_free(((struct bare_row *)row)->path);
}

void prune_collect_emptied(struct pruning *p) {
        p->emptied = g_array_new(FALSE, FALSE, sizeof(struct bare_row));
        g_array_set_clear_func(p->emptied, bare_row_clear);
}

errint_t prune_note_emptied(struct pruning *p, const char *path) {
        if (!p->emptied || !p->entry.deleted)
                return 0;
        uint32_t segment = 0;
        const errint_t r = segments_find(p->home, path, &segment);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        const struct bare_row row = {g_strdup(path), p->entry.floor, true};
        g_array_append_val(p->emptied, row);
        return 0;
}

static gint bare_by_path(gconstpointer a, gconstpointer b) {
        return strcmp(((const struct bare_row *)a)->path, ((const struct bare_row *)b)->path);
}

errint_t prune_merge_emptied(struct pruning *p, errint_t error) {
        g_autoptr(GArray) emptied = g_steal_pointer(&p->emptied);

        if (error < 0 || emptied->len == 0)
                return error;
        g_array_sort(emptied, bare_by_path);
        return merge(p, emptied, 1, 1);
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
