/* history_pruned_paths.c: see history_pruned_paths.h. */
#include "history_pruned_paths.h"

#define PATHS_MAX 8192u

void pruned_paths_done(struct pruned_paths *f) {
        g_clear_pointer(&f->paths, g_hash_table_unref);
        f->lacks_uncommitted = false;
}

void pruned_paths_set_empty(struct pruned_paths *f) {
        pruned_paths_done(f);
        f->paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
}

static bool see_entry(void *set, const char *path, const struct history_entry *x) {
        struct pruned_paths *f = set;

        pruned_paths_note_put(f, path, x);
        return f->paths != nullptr;
}

errint_t pruned_paths_load(struct pruned_paths *f, struct home *home,
                           struct history_entry *scratch) {
        char cursor[LIMIT_PATH + 1] = "";

        pruned_paths_set_empty(f);
        const errint_t r = history_db_each_entry(home, cursor, scratch, see_entry, f);
        if (r == -ENOENT)
                return 0;
        pruned_paths_done(f);
        return r;
}

void pruned_paths_settle(struct pruned_paths *f) {
        if (f->lacks_uncommitted)
                pruned_paths_done(f);
}

void pruned_paths_committed(struct pruned_paths *f) {
        f->lacks_uncommitted = false;
}

void pruned_paths_note_put(struct pruned_paths *f, const char *path,
                           const struct history_entry *x) {
        if (!f->paths || position_cmp(x->floor.pos, (struct position){}) == 0 ||
            g_hash_table_contains(f->paths, path))
                return;
        if (g_hash_table_size(f->paths) == PATHS_MAX)
                pruned_paths_done(f);
        else
                (void)g_hash_table_add(f->paths, g_strdup(path)); /* it is new */
}

void pruned_paths_note_delete(struct pruned_paths *f, const char *path) {
        if (f->paths && g_hash_table_remove(f->paths, path))
                f->lacks_uncommitted = true;
}

void pruned_paths_note_drop(struct pruned_paths *f) {
        pruned_paths_set_empty(f);
        f->lacks_uncommitted = true;
}

bool pruned_paths_list(const struct pruned_paths *f, const char *top, GPtrArray *paths) {
        GHashTableIter all;
        void *path;

        if (!f->paths)
                return false;
        g_hash_table_iter_init(&all, f->paths);
        while (g_hash_table_iter_next(&all, &path, nullptr))
                if (history_path_within(path, top))
                        g_ptr_array_add(paths, xstrdup(path));
        return true;
}
