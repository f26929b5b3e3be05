/* quorum.c: see quorum.h. */
#include "quorum.h"

#include <glib.h>

bool quorum_is_forced(const json_t *status) {
        return cli_flag_or_text(json_object_get(status, "cluster"), "quorum_lowered", "weak_quorum",
                                "forced quorum*");
}

static bool is_known(const struct where *w, uint32_t node) {
        return cli_node(json_object_get(w->status, "offline"), node) || where_member(w, node);
}

bool quorum_knows_all(const struct where *w, const struct conf *c) {
        for (size_t i = 0; i < c->n; i++)
                if (!is_known(w, c->nodes[i].id))
                        return false;
        return true;
}

bool quorum_holds_under(const struct where *w, const struct conf *c) {
        const bool breaks_ties = json_string_length(where_cluster(w, "weak_quorum")) > 0 &&
                                 !quorum_is_forced(w->status);
        uint64_t listed = 0;
        uint64_t present = 0;

        for (size_t i = 0; i < c->n; i++) {
                listed += c->nodes[i].votes;
                present += where_member(w, c->nodes[i].id) ? c->nodes[i].votes : 0;
        }
        return present > 0 && 2 * present + breaks_ties > listed;
}

int64_t quorum_spare_votes(const struct where *w, const struct conf *c) {
        int64_t votes = json_integer_value(where_cluster(w, "votes"));

        for (size_t i = 0; i < c->n; i++)
                if (!where_member(w, c->nodes[i].id) && where_in_ring(w, c->nodes[i].id))
                        votes -= c->nodes[i].votes;
        return votes - json_integer_value(where_cluster(w, "votes_needed"));
}

char *quorum_absent_nodes(const struct where *w, const struct conf *c) {
        GString *list = g_string_new(NULL);

        for (size_t i = 0; i < c->n; i++) {
                const struct conf_node *node = &c->nodes[i];
                g_autofree char *name = conf_span_text(c, node->name);
                if (where_member(w, node->id))
                        continue;
                g_string_append(list, list->len > 0 ? " " : "");
                if (conf_name_is_plain(name) && name[0] != '-' && conf_node_by(c, name) == node)
                        g_string_append(list, name);
                else
                        g_string_append_printf(list, "%u", node->id);
        }
        return g_string_free(list, false);
}
