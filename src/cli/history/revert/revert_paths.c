/* revert_paths.c: see revert_paths.h. */
#include "revert_paths.h"
#include "parts.h"
#include "ring_conf.h"

#include "base/scratch.h"
#include "txn/submit.h"

GHashTable *revert_directories_above(const struct user_change *c) {
        GHashTable *above = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        GHashTableIter paths;
        void *path;

        g_hash_table_iter_init(&paths, c->paths);
        while (g_hash_table_iter_next(&paths, &path, NULL))
                for (char *dir = g_path_get_dirname(path); g_hash_table_add(above, dir);)
                        dir = g_path_get_dirname(dir);
        return above;
}

/* As session_compare with the present. An undo gets only its paths, and their deleted parents. */
static int compare(const struct revert *r, const char *from, GTree **ret) {
        g_autoptr(GPtrArray) others = g_ptr_array_new();
        int exit = session_compare(r->session, from, "", ret);
        GTreeNode *n = exit == 0 && r->request->only ? g_tree_node_first(*ret) : NULL;

        for (; n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (!change_concerns(r->request->only, c->path) &&
                    !(c->to.state.mode == 0 && g_hash_table_contains(r->above, c->path)))
                        g_ptr_array_add(others, c->path);
        }
        for (guint i = 0; i < others->len; i++)
                g_tree_remove(*ret, others->pdata[i]);
        return exit;
}

int revert_compare(struct revert *r, GTree **ret) {
        const GPtrArray *parts = r->request->parts;
        int exit = compare(r, r->request->when, ret);

        for (guint i = 1; exit == 0 && parts && i < parts->len; i++) {
                const struct user_change *part = parts->pdata[i];
                g_autoptr(GTree) later = NULL;
                r->session->aside = true;
                exit = compare(r, POSITION_WORD(part->before), &later);
                r->session->aside = false;
                if (exit == 0 && parts_overlay(parts, part, later, *ret))
                        r->staggered = true;
        }
        if (exit == 0)
                r->skips_ring_conf = ring_conf_leave_out(r->session, *ret);
        return exit;
}

bool revert_keeps(void *revert, const char *path, bool is_directory) {
        return restoration_keeps(&((struct revert *)revert)->restoration, path, is_directory);
}

bool revert_is_meant(const void *revert, const char *path) {
        const struct revert *r = revert;

        return !r->request->only || change_concerns(r->request->only, path) ||
               g_hash_table_contains(r->above, path);
}

bool revert_ignores(void *revert, const char *path, bool is_directory) {
        return revert_keeps(revert, path, is_directory) || !revert_is_meant(revert, path) ||
               (!is_directory && scratch_matches(path));
}

int revert_check_unchanged(const struct revert *r) {
        g_autoptr(GTree) changes = NULL;

        if (!r->request->only || r->started)
                return 0;
        r->session->aside = true;
        int exit = compare(r, POSITION_WORD(r->request->seen), &changes);
        r->session->aside = false;
        if (exit != 0)
                return exit;
        for (GTreeNode *at = g_tree_node_first(changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                if (!path_state_equal(&c->from.state, &c->to.state))
                        return submit_fail_path(r->cli, CTL_CONDITION, c->path,
                                                "it was changed in the meantime");
        }
        return 0;
}
