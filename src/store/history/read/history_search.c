/* history_search.c: see history_search.h. */
#include "history_search.h"
#include "history/prune/history_contents.h"

#include "base/compare.h"

#define LABELS_PER_ROW 2u      /* that can be read for the cost of one row */
#define LISTED_MAX     262144u /* versions; bounds the memory of a list */

void search_done(struct history_search *s) {
        g_clear_pointer(&s->listed, g_ptr_array_unref);
        g_clear_pointer(&s->behind, g_free);
        g_clear_pointer(&s->ahead, g_free);
}

void search_want_all(struct history_search *s) {
        search_done(s);
        s->wants = SEARCH_ALL;
        s->after = (struct position){};
        s->after_id = 0;
        s->patience = UINT64_MAX;
}

/* After an error the search goes through all paths, and the view meets that error itself. */
void search_want_changed(struct history_search *s, struct position after) {
        uint64_t id = 0;

        search_want_all(s);
        if (history_rows_find_position(s->rows, s->end_id, after, &id) < 0 || id == 0)
                return;
        s->wants = SEARCH_CHANGED;
        s->after = after;
        s->after_id = id;
        if (id + LISTED_MAX >= s->end_id)
                s->patience = (s->end_id - MIN_OF(id, s->end_id)) / LABELS_PER_ROW;
}

void search_want_pruned(struct history_search *s, struct position after) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(free);
        struct pruned_paths *set = &s->history->pruned_paths;

        search_want_all(s);
        s->wants = SEARCH_PRUNED;
        s->after = after;
        pruned_paths_settle(set);
        /* The search would read all rows anyway, and it meets the same error. */
        if (!set->paths && !s->top[1] && s->end_id != 0)
                (void)pruned_paths_load(set, s->rows->home, &s->entry);
        if (!pruned_paths_list(set, s->top, paths))
                return;
        g_ptr_array_sort(paths, compare_string_elements);
        s->listed = g_steal_pointer(&paths);
}

/* --- by labels */

/* No version leads to a bare row, so none of those may have a later floor. */
static bool labels_tell_all(struct home *home, struct position after) {
        CLEANUP(history_usage_done) struct history_usage usage = {};
        struct history_meta meta;

        return history_db_get_meta(home, &meta) == 0 &&
               history_db_get_usage(home, &meta, &usage) == 0 && !usage.sweep.counts &&
               position_cmp(usage.bare_floor, after) <= 0;
}

/* NULL: the labels cannot replace the rows. */
static GPtrArray *list_labels(struct history_search *s) {
        g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(free);
        struct history_label label;
        uint64_t id = s->after_id;
        errint_t r = 0;

        if (!labels_tell_all(s->rows->home, s->after))
                return nullptr;
        while ((r = history_rows_next_label(s->rows, id, &id, &label)) == 0) {
                if (label.queue.kind == QUEUE_NONE)
                        return nullptr;
                if (!label.path[0] || !history_path_within(label.path, s->top) ||
                    g_hash_table_contains(seen, label.path))
                        continue;
                char *path = xstrdup(label.path);
                g_ptr_array_add(paths, path);
                g_hash_table_add(seen, path);
        }
        if (r != -ENOENT)
                return nullptr;
        g_ptr_array_sort(paths, compare_string_elements);
        return g_steal_pointer(&paths);
}

guint search_first_above(const GPtrArray *items, size_t offset, const char *cursor) {
        guint low = 0, high = items->len;

        while (low < high) {
                guint middle = low + (high - low) / 2;
                if (strcmp((const char *)items->pdata[middle] + offset, cursor) <= 0)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

static errint_t get_entry(struct history_search *s, const char *path) {
        errint_t r = history_db_get_entry(s->rows->home, path, &s->entry);

        (void)g_strlcpy(s->path, path, sizeof(s->path));
        if (r != -ENOENT)
                return r;
        r = history_db_check_absent(s->rows->home, path, &s->entry);
        return r < 0 ? r : -ENOENT;
}

static errint_t next_listed(struct history_search *s, const char *cursor) {
        errint_t r = -ENOENT;

        for (guint i = search_first_above(s->listed, 0, cursor); r == -ENOENT && i < s->listed->len;
             i++)
                r = get_entry(s, s->listed->pdata[i]);
        return r;
}

/* --- by rows */

static bool is_unwanted(const struct history_search *s, const char *path,
                        const struct history_entry *x) {
        if (s->wants == SEARCH_ALL || !history_path_within(path, s->top) ||
            position_cmp(x->floor.pos, s->after) > 0)
                return false;
        return s->wants == SEARCH_PRUNED || x->n == 0 || x->refs[x->n - 1].id <= s->after_id;
}

static bool skips(void *search, const char *path, const struct history_entry *x) {
        struct history_search *s = search;

        if (s->patience == 0 || !is_unwanted(s, path, x))
                return false;
        s->patience--;
        return true;
}

static errint_t next_entry(struct history_search *s, const char *cursor) {
        if (s->listed)
                return next_listed(s, cursor);
        if (g_strlcpy(s->path, cursor, sizeof(s->path)) >= sizeof(s->path))
                return -ENOENT;
        const errint_t r = history_db_each_entry(s->rows->home, s->path, &s->entry, skips, s);
        if (r < 0 || !is_unwanted(s, s->path, &s->entry))
                return r;
        g_autofree char *skipped = g_strdup(s->path);
        s->patience = UINT64_MAX;
        s->listed = list_labels(s);
        return next_entry(s, skipped);
}

static errint_t next_stored(struct history_search *s, const char *cursor) {
        g_autofree char *below = g_strconcat(s->top, s->top[1] ? "/" : "", nullptr);

        if (strcmp(cursor, s->top) < 0) {
                errint_t r = get_entry(s, s->top);
                if (r != -ENOENT)
                        return r;
        }
        errint_t r = next_entry(s, strcmp(cursor, below) < 0 ? below : cursor);
        if (r == 0 && history_path_is_held(s->path))
                r = next_entry(s, HELD_END);
        return r == 0 && !history_path_within(s->path, s->top) ? -ENOENT : r;
}

/* The view asks once for each path that waits for a checkpoint, and many of those can lie before
 * the same stored one. */
static bool has_passed(const struct history_search *s, const char *cursor, const char *limit) {
        return limit && s->behind && strcmp(s->behind, cursor) <= 0 &&
               (!s->ahead || strcmp(limit, s->ahead) < 0);
}

errint_t search_next(struct history_search *s, const char *cursor, const char *limit) {
        if (s->end_id == 0 || has_passed(s, cursor, limit))
                return -ENOENT;
        g_autofree char *behind = g_strdup(cursor);
        const errint_t r = next_stored(s, behind);
        if (r < 0 && r != -ENOENT)
                return r;
        g_free(s->behind);
        g_free(s->ahead);
        s->behind = g_steal_pointer(&behind);
        s->ahead = r == 0 ? g_strdup(s->path) : nullptr;
        return r;
}
