/* read_set.c: see read_set.h. */
#include "read_set.h"

#include "batches.h"
#include "mounted/mounted.h"

#include <string.h>

enum guard { GUARD_NONE, GUARD_CHECK, GUARD_CHANGE }; /* the path's entry in the transaction */

struct read_path {
        bool exists;
        enum guard guard;
        struct hash128 state;
};

struct read_set {
        bool times;
        GTree *paths;     /* path -> struct read_path */
        size_t unguarded; /* of those */
        GArray *subtrees; /* struct subtree, which own their tops */
};

static void subtree_clear(void *subtree) {
        g_free((void *)(uintptr_t)((struct subtree *)subtree)->top);
}

struct read_set *read_set_new(bool times) {
        struct read_set *s = NEW(struct read_set);

        s->times = times;
        s->paths = g_tree_new_full(path_compare, NULL, g_free, free);
        s->subtrees = g_array_new(FALSE, FALSE, sizeof(struct subtree));
        g_array_set_clear_func(s->subtrees, subtree_clear);
        return s;
}

void read_set_free(struct read_set *s) {
        if (!s)
                return;
        g_tree_unref(s->paths);
        g_array_unref(s->subtrees);
        free(s);
}

void read_set_add(struct read_set *s, const char *path, const struct txn_node *now) {
        struct read_path *x = NEW(struct read_path);

        *x = (struct read_path){.exists = now->mode != 0, .state = txn_node_state(now)};
        g_tree_insert(s->paths, g_strdup(path), x);
}

bool read_set_has(const struct read_set *s, const char *path) {
        return g_tree_lookup(s->paths, path);
}

void read_set_cover(struct read_set *s, struct subtree subtree) {
        subtree.top = g_strdup(subtree.top);
        g_array_append_val(s->subtrees, subtree);
}

/* --- conditions */

static int entries_depth_first(const void *a, const void *b) {
        return txn_path_cmp(((const struct txn_entry *)a)->path,
                            ((const struct txn_entry *)b)->path);
}

void read_set_add_checks(const struct cli *cli, struct read_set *s, GArray *entries) {
        const guint changes = entries->len;

        for (guint i = 0; i < changes; i++) {
                const char *path = g_array_index(entries, struct txn_entry, i).path;
                ((struct read_path *)g_tree_lookup(s->paths, path))->guard = GUARD_CHANGE;
        }
        for (GTreeNode *n = g_tree_node_first(s->paths); n && entries->len < LIMIT_TXN_PATHS;
             n = g_tree_node_next(n)) {
                const struct read_path *x = g_tree_node_value(n);
                const struct txn_entry check = {.path = g_tree_node_key(n),
                                                .action = TXN_CHECK,
                                                .condition =
                                                        x->exists ? TXN_IF_STATE : TXN_IF_ABSENT,
                                                .state = x->state};
                if (x->guard == GUARD_NONE)
                        g_array_append_val(entries, check);
        }
        g_array_set_size(entries, MAX_OF(changes, batches_count_first(cli, entries)));
        for (guint i = changes; i < entries->len; i++) {
                const char *path = g_array_index(entries, struct txn_entry, i).path;
                ((struct read_path *)g_tree_lookup(s->paths, path))->guard = GUARD_CHECK;
        }
        s->unguarded = (size_t)g_tree_nnodes(s->paths) - entries->len;
        g_array_sort(entries, entries_depth_first);
}

bool read_set_needs_overlap(const struct read_set *s) {
        return s->subtrees->len > 0 || s->unguarded > 0 || s->times;
}

/* --- overlapping changes */

struct read_set_overlap_search {
        const struct read_set *set;
        enum suspicion suspicion;
};

static bool is_ignored(const struct subtree *t, const struct overlap_change *c) {
        g_autofree char *path = g_strdup(c->path);

        for (bool is_directory = c->is_directory; t->ignores && path_is_below(path, t->top);
             is_directory = true) {
                if (t->ignores(t->ctx, path, is_directory))
                        return true;
                *strrchr(path, '/') = '\0';
        }
        return false;
}

static bool voids_subtree(const struct subtree *t, const struct overlap_change *c, bool was_read) {
        if (c->moved && path_is_below(t->top, c->path))
                return true;
        if ((strcmp(c->path, t->top) != 0 && !path_is_below(c->path, t->top)) || is_ignored(t, c))
                return false;
        return was_read ? c->moved : !(c->removed && (c->created || t->pruned));
}

/* What is below a path follows it in the order of the set. */
static bool has_path_below(const struct read_set *s, const char *directory) {
        GTreeNode *next = g_tree_upper_bound(s->paths, directory);

        return next && path_is_below(g_tree_node_key(next), directory);
}

static bool voids_plan(const void *search, const struct overlap_change *c) {
        const struct read_set *s = ((const struct read_set_overlap_search *)search)->set;
        const enum suspicion suspicion =
                ((const struct read_set_overlap_search *)search)->suspicion;
        const struct read_path *read = g_tree_lookup(s->paths, c->path);
        const bool all = suspicion == SUSPECT_ALL;

        if (c->only_attributes && suspicion == SUSPECT_CERTAIN)
                return false;
        if (read && (all || read->guard == GUARD_NONE))
                return true;
        if (read && read->guard == GUARD_CHECK && s->times && suspicion != SUSPECT_CERTAIN)
                return true;
        if (c->moved && (all || s->unguarded > 0) && has_path_below(s, c->path))
                return true;
        for (guint i = 0; i < s->subtrees->len; i++)
                if (voids_subtree(&g_array_index(s->subtrees, struct subtree, i), c, read))
                        return true;
        return false;
}

const char *read_set_find_change(const struct read_set *s, const struct overlap *overlap,
                                 enum suspicion suspicion) {
        return overlap_find(overlap, voids_plan, &(struct read_set_overlap_search){s, suspicion});
}
