/* obstacles.c: see obstacles.h. */
#include "obstacles.h"
#include "caveats.h"
#include "history/revert/parts.h"

/* Whatever their inodes and times are. */
static bool look_alike(struct path_state a, struct path_state b) {
        a.xattrs_len = b.xattrs_len = 0; /* a listing has none */
        return (version_what(&a, &b) & ~(unsigned)VERSION_REPLACED) == 0;
}

static bool has_rename(const GPtrArray *rows) {
        for (guint i = 0; i < rows->len; i++)
                if (row_is_rename(rows->pdata[i]))
                        return true;
        return false;
}

/* `rows`: all of one path that the undo takes back. `run`: consecutive ones of other changes. */
static bool loses_work(const GPtrArray *run, const GPtrArray *rows) {
        const struct row *first = rows->pdata[0];
        const struct row *begin = run->pdata[0], *end = run->pdata[run->len - 1];

        for (guint i = 0; i < run->len; i++) {
                const struct history_version *v = &((const struct row *)run->pdata[i])->version;
                if (v->what & (VERSION_XATTRS | VERSION_TOO_DEEP) || history_follows_gap(v))
                        return true;
        }
        if (look_alike(begin->version.was, end->after))
                return false;
        /* After a rename, a name that is vacant again does not mean that its file has gone back. */
        return !look_alike(first->version.was, end->after) || has_rename(rows);
}

static bool is_part(const struct recent *r, const GPtrArray *parts, const struct row *row) {
        const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);

        for (guint i = 0; i < parts->len; i++)
                if (change_stands_for(parts->pdata[i], owner))
                        return true;
        return false;
}

/* `rows`: those of one path that the undo takes back. Adds the ones that matter to `lost`. */
static void find_lost(const struct recent *r, const GPtrArray *parts, const GPtrArray *rows,
                      enum obstacle_rule rule, GHashTable *lost) {
        g_autoptr(GPtrArray) run = g_ptr_array_new();

        for (guint i = 0; i <= rows->len; i++) {
                if (i < rows->len && !is_part(r, parts, rows->pdata[i])) {
                        g_ptr_array_add(run, rows->pdata[i]);
                        continue;
                }
                if (run->len > 0 && (rule == OBSTACLES_ANY_MEANWHILE || loses_work(run, rows)))
                        for (guint k = 0; k < run->len; k++)
                                g_hash_table_add(lost, run->pdata[k]);
                g_ptr_array_set_size(run, 0);
        }
}

/* Path -> the rows after the state to which it would return, oldest first. */
static GHashTable *rows_taken_back(const struct recent *r, const GPtrArray *parts,
                                   enum obstacle_rule rule) {
        GHashTable *paths = g_hash_table_new_full(g_str_hash, g_str_equal, NULL,
                                                  (GDestroyNotify)g_ptr_array_unref);

        for (guint i = 0; i < r->rows->len; i++) {
                struct row *row = r->rows->pdata[i];
                const struct user_change *part = parts_first(parts, row->path);
                if (!part || position_cmp(row->version.at.pos, part->before) <= 0 ||
                    !g_hash_table_contains(r->grouping.owners, row))
                        continue;
                if (rule == OBSTACLES_ANY_MEANWHILE && caveats_is_afterwards(r, part, row))
                        continue;
                if (!g_hash_table_contains(paths, row->path))
                        g_hash_table_insert(paths, (char *)row->path, g_ptr_array_new());
                g_ptr_array_add(g_hash_table_lookup(paths, row->path), row);
        }
        return paths;
}

GPtrArray *obstacles_find(const struct recent *r, const GPtrArray *parts, enum obstacle_rule rule) {
        g_autoptr(GHashTable) paths = rows_taken_back(r, parts, rule);
        g_autoptr(GHashTable) lost = g_hash_table_new(NULL, NULL);
        GPtrArray *found = g_ptr_array_new();
        GHashTableIter all;

        g_hash_table_iter_init(&all, paths);
        for (void *rows; g_hash_table_iter_next(&all, NULL, &rows);)
                find_lost(r, parts, rows, rule, lost);
        for (guint i = 0; i < r->rows->len; i++)
                if (g_hash_table_contains(lost, r->rows->pdata[i]))
                        g_ptr_array_add(found, r->rows->pdata[i]);
        return found;
}
