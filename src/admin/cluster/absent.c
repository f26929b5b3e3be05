/* absent.c: `coterie cluster force-quorum`, which goes on without the absent nodes. */
#include "admin/awaited.h"

#include "admin/audit.h"
#include "admin/caller.h"

#include <glib.h>
#include <jansson.h>

static bool is_member(const struct repl_status *s, uint32_t node) {
        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].node == node)
                        return true;
        return false;
}

static void append_node(const struct cluster *cluster, uint32_t node, GString *list) {
        char label[CLUSTER_LABEL_SIZE];

        g_string_append_printf(list, "%s%s", list->len ? ", " : "",
                               cluster_label(cluster, node, label));
}

/* Lists the nodes that a forced quorum goes on without, such as "node 1 (one), node 3 (three)". */
static void absent_nodes(const struct cluster *cluster, const struct repl_status *s, char *buf,
                         size_t size) {
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        g_autoptr(GString) list = g_string_new("");

        for (size_t i = 0; i < s->n_awaited; i++)
                append_node(cluster, s->awaited[i], list);
        if (s->n_awaited == 0 && cluster->net->ops->nodelist(cluster->net, nodes) == 0)
                for (size_t i = 0; i < nodes->n; i++)
                        if (!is_member(s, nodes->node[i].id))
                                append_node(cluster, nodes->node[i].id, list);
        (void)g_strlcpy(buf, list->len ? list->str : "the other nodes", size);
}

static json_t *text(const char *s) {
        g_autofree char *valid = g_utf8_make_valid(s, -1);
        return json_string(valid);
}

void absent_force_command(const struct cluster *cluster, struct audit *audit, struct ctl_call *c,
                          bool if_quorate) {
        struct net_cluster_info info;
        struct engine_status s;
        struct awaited awaited;
        char absent[512], reason[512];

        engine_status(cluster->engine, &s);
        if (!cluster_info(cluster, &info)) {
                ctl_call_fail(c, CTL_FAILED, "this node is standalone and needs no quorum");
                return;
        }
        awaited_find(cluster, &s, &awaited);
        if (awaited.step == FORCE_STEP_NO_TREE) {
                cluster_fail_call(cluster, c, -EROFS, "forcing a quorum would not help");
                return;
        }
        if (if_quorate && !(info.connected && info.votes.quorate)) {
                ctl_call_fail(c, CTL_NO_QUORUM, "corosync has no quorum, so none is forced");
                return;
        }
        if (awaited.step == FORCE_STEP_NO_VOTES) {
                ctl_call_fail(c, CTL_NO_QUORUM,
                              "the remaining nodes have no votes; set quorum_votes in "
                              "corosync.conf and restart corosync");
                return;
        }
        if (awaited.step == FORCE_STEP_FORGIVE)
                engine_force(cluster->engine);
        else if (awaited.step != FORCE_STEP_NONE && if_quorate) /* the quorum may be gone by now */
                net_corosync_force_witnesses(cluster->net);
        else if (awaited.step != FORCE_STEP_NONE)
                net_corosync_force_quorum(cluster->net);
        absent_nodes(cluster, &s.repl, absent, sizeof(absent));
        if (awaited.step != FORCE_STEP_NONE) {
                const struct op_caller caller = caller_of(c);
                audit_forced_quorum(audit, &caller, absent);
        }
        bool few_votes = cluster_reason(cluster, &s, REASON_FULL, reason, sizeof(reason)) &&
                         s.repl.obstacle == OBSTACLE_FEW_VOTES;
        json_t *o = json_pack("{s:b, s:b, s:b, s:b, s:o, s:o}", "primary", s.repl.primary, "forced",
                              awaited.step != FORCE_STEP_NONE, "quorate",
                              info.connected && info.votes.quorate, "few_votes", few_votes,
                              "absent", text(absent), "reason", text(reason));
        cleanup_free char *body = json_dumps(o, 0);
        json_decref(o);
        POST(body != NULL);
        ctl_call_reply(c, CTL_OK, "", body, strlen(body));
}
