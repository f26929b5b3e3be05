/* parts.c: see parts.h. */
#include "parts.h"

static gint by_beginning(gconstpointer a, gconstpointer b) {
        return position_cmp((*(struct user_change *const *)a)->before,
                            (*(struct user_change *const *)b)->before);
}

void parts_sort(GPtrArray *parts) {
        g_ptr_array_sort(parts, by_beginning);
}

const struct user_change *parts_first(const GPtrArray *parts, const char *path) {
        for (guint i = 0; i < parts->len; i++)
                if (change_concerns(parts->pdata[i], path))
                        return parts->pdata[i];
        return NULL;
}

static bool has_path_below(const struct user_change *part, const char *directory) {
        GHashTableIter paths;
        void *path;

        g_hash_table_iter_init(&paths, part->paths);
        while (g_hash_table_iter_next(&paths, &path, NULL))
                if (history_path_within(path, directory))
                        return true;
        return false;
}

/* A path that no part concerns is a deleted parent. It comes back for the first that needs it. */
static bool decides(const GPtrArray *parts, const struct user_change *part, const char *path) {
        for (guint i = 0; i < parts->len; i++)
                if (change_concerns(parts->pdata[i], path))
                        return parts->pdata[i] == part;
        for (guint i = 0; i < parts->len; i++)
                if (has_path_below(parts->pdata[i], path))
                        return parts->pdata[i] == part;
        return false;
}

static GPtrArray *decided_by(const GPtrArray *parts, const struct user_change *part, GTree *tree) {
        GPtrArray *found = g_ptr_array_new();

        for (GTreeNode *at = g_tree_node_first(tree); at; at = g_tree_node_next(at))
                if (decides(parts, part, g_tree_node_key(at)))
                        g_ptr_array_add(found, g_tree_node_value(at));
        return found;
}

bool parts_overlay(const GPtrArray *parts, const struct user_change *part, GTree *later,
                   GTree *changes) {
        g_autoptr(GPtrArray) dropped = decided_by(parts, part, changes);
        g_autoptr(GPtrArray) taken = decided_by(parts, part, later);
        bool differs = dropped->len != taken->len;

        for (guint i = 0; i < dropped->len; i++) {
                const struct path_change *old = dropped->pdata[i];
                const struct path_change *new = g_tree_lookup(later, old->path);
                if (!new || !path_state_equal(&old->from.state, &new->from.state))
                        differs = true;
                g_tree_remove(changes, old->path);
        }
        for (guint i = 0; i < taken->len; i++) {
                struct path_change *c = taken->pdata[i];
                g_tree_steal(later, c->path);
                g_tree_insert(changes, c->path, c);
        }
        return differs;
}
