/* repeats.c: see repeats.h. */
#include "repeats.h"
#include "history/grouper.h"

#define OFTEN 3u

static bool has_same_paths(const struct user_change *a, const struct user_change *b) {
        GHashTableIter paths;
        void *path;

        if (g_hash_table_size(a->paths) != g_hash_table_size(b->paths))
                return false;
        g_hash_table_iter_init(&paths, a->paths);
        while (g_hash_table_iter_next(&paths, &path, NULL))
                if (!g_hash_table_contains(b->paths, path))
                        return false;
        return true;
}

static bool is_repeat(const struct user_change *a, const struct user_change *b) {
        return same_program(a->last, b->last) && same_person(a->last, b->last) &&
               facts_of(a->last)->at_prompt == facts_of(b->last)->at_prompt && has_same_paths(a, b);
}

static bool is_made_often(const struct grouping *g, const struct user_change *c) {
        unsigned count = 0;

        for (guint i = g->changes->len; count < OFTEN && i-- > 0;)
                count += is_repeat(c, g->changes->pdata[i]);
        return count == OFTEN;
}

static bool concerns_path_of(const struct user_change *c, const struct user_change *other) {
        GHashTableIter paths;
        void *path;

        g_hash_table_iter_init(&paths, other->paths);
        while (g_hash_table_iter_next(&paths, &path, NULL))
                if (change_concerns(c, path))
                        return true;
        return false;
}

static bool is_unattended(const struct user_change *c) {
        return !facts_of(c->last)->login.known && !facts_of(c->last)->at_prompt;
}

static bool ends_run(const struct grouping *g, const struct user_change *repeated,
                     const struct user_change *other) {
        if (!is_made_often(g, repeated))
                return true;
        if (!concerns_path_of(repeated, other) && !concerns_path_of(other, repeated))
                return false;
        return !is_unattended(repeated) || !is_unattended(other) || !is_made_often(g, other);
}

/* Returns the line in `open` that `c` continues, or NULL. Removes those that it ends. */
static GPtrArray *find_line(const struct grouping *g, GPtrArray *open,
                            const struct user_change *c) {
        GPtrArray *found = NULL;

        for (guint i = open->len; i-- > 0;) {
                GPtrArray *line = open->pdata[i];
                if (is_repeat(line->pdata[0], c))
                        found = line;
                else if (ends_run(g, line->pdata[0], c))
                        g_ptr_array_remove_index(open, i);
        }
        return found;
}

GPtrArray *repeats_fold(const struct recent *r, unsigned lines_max) {
        GPtrArray *lines = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
        g_autoptr(GPtrArray) open = g_ptr_array_new();

        for (guint i = 0; i < r->changes->len; i++) {
                struct user_change *c = r->changes->pdata[i];
                GPtrArray *line = find_line(&r->grouping, open, c);
                if (!line && lines->len == lines_max)
                        break;
                if (!line) {
                        line = g_ptr_array_new();
                        g_ptr_array_add(lines, line);
                        g_ptr_array_add(open, line);
                }
                g_ptr_array_add(line, c);
        }
        return lines;
}
