/* altered.c: see altered.h. */
#include "altered.h"

#include "base/resolve.h"
#include "history/session.h"

static bool is_altered(const struct view *v, const char *path, bool is_direct,
                       struct position since) {
        g_autofree char *whole = g_strconcat(v->mountpoint, path, nullptr);
        g_autoptr(GTree) changes = nullptr;
        SESSION(s, v->cli);

        s.quiet = true;
        if (session_open_as(&s, whole, true) != 0 ||
            session_compare(&s, POSITION_WORD(since), "", &changes) != 0)
                return true;
        for (GTreeNode *n = g_tree_node_first(changes); n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (paths_ignore_below(resolve_below(path, c->path) ?: "", is_direct))
                        continue;
                if (!c->from.known || !c->to.known ||
                    !path_state_equal(&c->from.state, &c->to.state))
                        return true;
        }
        return false;
}

bool altered_since(const struct view *v, const struct path_set *paths, struct position since) {
        json_auto_t *list = path_set_list(paths);

        for (size_t i = 0; i < json_array_size(list); i++)
                if (is_altered(v, json_string_value(json_array_get(list, i)) ?: "",
                               paths->direct >> (i % 32) & 1, since))
                        return true;
        return false;
}
