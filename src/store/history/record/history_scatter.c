/* history_scatter.c: see history_scatter.h. */
#include "history_scatter.h"

#include "history/history_segments.h"

#define STORED_MIN    2048u /* versions; the rows of fewer fill only a few pages */
#define PLACES_MIN    16u   /* between other rows; each may cost a page */
#define CAPACITY_MIN  128u
#define LIMIT_PER_ROW (32 * KIB)

static const char *path_of(const struct batch_path *x) {
        return x->versions[0]->path;
}

static bool was_created(const struct batch_path *x) {
        return (x->versions[0]->what & VERSION_CREATED) != 0;
}

static bool came_and_went(const struct batch_path *x) {
        return was_created(x) && x->versions[x->n - 1]->what & VERSION_DELETED;
}

static char *directory_of(const char *path) {
        return g_strndup(path, (size_t)(strrchr(path, '/') - path));
}

/* Counts, up to PLACES_MIN, the places in history_paths where these names would get new rows. */
static errint_t count_places(struct pruning *p, const GArray *paths, unsigned *ret) {
        char next[LIMIT_PATH + 1] = ""; /* the row after the last place */
        unsigned places = 0;

        for (guint i = 0; i < paths->len && places < PLACES_MIN; i++) {
                const struct batch_path *x = &g_array_index(paths, struct batch_path, i);
                if (!came_and_went(x) || strcmp(path_of(x), next) <= 0)
                        continue;
                errint_t r = history_db_get_entry(p->home, path_of(x), &p->entry);
                if (r == 0)
                        continue;
                if (r == -ENOENT)
                        r = history_db_next_unsegmented(p->home, path_of(x), next, &p->entry);
                if (r < 0 && r != -ENOENT)
                        return r;
                places++;
                if (r == -ENOENT)
                        break;
        }
        *ret = places;
        return 0;
}

static bool is_chosen(const struct batch_path *x, GHashTable *directories) {
        if (!was_created(x))
                return false;
        g_autofree char *directory = directory_of(path_of(x));
        return g_hash_table_contains(directories, directory);
}

static gint by_age(gconstpointer a, gconstpointer b) {
        const struct batch_path *x = a, *y = b;

        return position_cmp(x->versions[0]->at.pos, y->versions[0]->at.pos);
}

errint_t scatter_choose(struct pruning *p, GArray *paths, GArray *chosen) {
        unsigned places = 0;
        const errint_t r = p->meta.count >= STORED_MIN ? count_places(p, paths, &places) : 0;

        if (r < 0 || places < PLACES_MIN)
                return r;
        g_autoptr(GHashTable) directories =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        for (guint i = 0; i < paths->len; i++) {
                const struct batch_path *x = &g_array_index(paths, struct batch_path, i);
                if (came_and_went(x))
                        g_hash_table_add(directories, directory_of(path_of(x)));
        }
        guint left = 0;
        for (guint i = 0; i < paths->len; i++) {
                const struct batch_path x = g_array_index(paths, struct batch_path, i);
                if (is_chosen(&x, directories))
                        g_array_append_val(chosen, x);
                else
                        g_array_index(paths, struct batch_path, left++) = x;
        }
        g_array_set_size(paths, left);
        g_array_sort(chosen, by_age);
        return 0;
}

/* Small enough that one round of pruning can take all of it; see history_sift.h. */
size_t scatter_capacity(const struct pruning *p) {
        return (size_t)CLAMP(p->limits.bytes / LIMIT_PER_ROW, CAPACITY_MIN, SEGMENT_ROWS);
}
