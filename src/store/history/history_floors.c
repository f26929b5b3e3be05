/* history_floors.c: see history_floors.h. */
#include "history_floors.h"

#define PATHS_MAX 8192u

void history_floors_done(struct history_floors *f) {
        g_clear_pointer(&f->paths, g_hash_table_unref);
}

void history_floors_set_empty(struct history_floors *f) {
        history_floors_done(f);
        f->paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
}

static bool see_entry(void *floors, const char *path, const struct history_entry *x) {
        struct history_floors *f = floors;

        history_floors_note_put(f, path, x);
        return f->paths != nullptr;
}

errint_t history_floors_load(struct history_floors *f, struct home *home,
                             struct history_entry *scratch) {
        char cursor[LIMIT_PATH + 1] = "";

        history_floors_set_empty(f);
        const errint_t r = history_db_each_entry(home, cursor, scratch, see_entry, f);
        if (r == -ENOENT)
                return 0;
        history_floors_done(f);
        return r;
}

void history_floors_begin(struct history_floors *f) {
        f->transaction++;
}

void history_floors_note_put(struct history_floors *f, const char *path,
                             const struct history_entry *x) {
        if (!f->paths || position_cmp(x->floor.pos, (struct position){}) == 0 ||
            g_hash_table_contains(f->paths, path))
                return;
        if (g_hash_table_size(f->paths) == PATHS_MAX)
                history_floors_done(f);
        else
                g_hash_table_insert(f->paths, g_strdup(path), GUINT_TO_POINTER(f->transaction));
}

/* A floor from an earlier transaction would come back if this one failed. */
void history_floors_note_delete(struct history_floors *f, const char *path) {
        if (f->paths && GPOINTER_TO_UINT(g_hash_table_lookup(f->paths, path)) == f->transaction)
                (void)g_hash_table_remove(f->paths, path); /* it is there */
}

bool history_floors_list(const struct history_floors *f, const char *top, GPtrArray *paths) {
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
