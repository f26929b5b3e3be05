/* cluster.c: being one of several: who may found a cluster, and what status tells of it. */
#include "admin/cluster.h"

#include "admin/awaited.h"
#include "base/env.h"
#include "base/log.h"
#include "store/conflict_dir.h"
#include <glib.h>
#include <stdio.h>
#include <string.h>

bool cluster_info(const struct cluster *cluster, struct net_cluster_info *ret) {
        if (cluster->standalone)
                return false;
        net_corosync_info(cluster->net, ret);
        return true;
}

const char *cluster_label(const struct cluster *cluster, uint32_t node, char buf[CLUSTER_LABEL_SIZE]) {
        char name[256];

        if (cluster->net->ops->node_name(cluster->net, node, name, sizeof(name)) == 0)
                (void)snprintf(buf, CLUSTER_LABEL_SIZE, "node %u (%s)", node, name);
        else
                (void)snprintf(buf, CLUSTER_LABEL_SIZE, "node %u", node);
        return buf;
}

static void waiting_reason(const struct cluster *cluster, const struct repl_status *s, const struct awaited *awaited, char *buf, size_t size) {
        char nodes[AWAITED_NAMES_SIZE];
        struct awaited unconditional = *awaited; /* the text says what is at risk */

        unconditional.ring_lacks_votes = false;
        (void)snprintf(buf, size, "%swaiting for %s, which may have newer changes%s", s->stale ? "" : "no quorum: ",
                       awaited_names(cluster, awaited, nodes), awaited_remedy(&unconditional));
}

static void append_in_doubt(const struct cluster *cluster, const struct repl_status *s, char *buf, size_t size) {
        struct awaited in_doubt = {};
        char nodes[AWAITED_NAMES_SIZE];

        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].in_doubt)
                        in_doubt.nodes.id[in_doubt.nodes.n++] = s->members[i].node;
        if (in_doubt.nodes.n == 0)
                return;
        (void)g_strlcat(buf, "; nodes with missing or doubtful files do not count: ", size);
        (void)g_strlcat(buf, awaited_names(cluster, &in_doubt, nodes), size);
}

/* announced: buf ends with the words that the node waits for the others. */
static void append_awaited(const struct cluster *cluster, const struct repl_status *s, const struct awaited *awaited, bool announced,
                           char *buf, size_t size) {
        char nodes[AWAITED_NAMES_SIZE];

        if (awaited->nodes.n > 0) {
                (void)g_strlcat(buf, announced ? ": " : "; waiting for ", size);
                (void)g_strlcat(buf, awaited_names(cluster, awaited, nodes), size);
        }
        append_in_doubt(cluster, s, buf, size);
        if (!s->withholds) /* that reason has the remedy */
                (void)g_strlcat(buf, awaited_remedy(awaited), size);
}

static void other_trees_reason(const struct cluster *cluster, const struct repl_status *s, char *buf, size_t size) {
        g_autoptr(GString) nodes = g_string_new(NULL);
        char label[CLUSTER_LABEL_SIZE];

        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].other_tree)
                        g_string_append_printf(nodes, "%s%s", nodes->len > 0 ? ", " : "", cluster_label(cluster, s->members[i].node, label));
        if (nodes->len > 0)
                (void)snprintf(buf, size, "; nodes with a different tree do not count: %s", nodes->str);
}

/* Without a connection the transport knows better than the machine why. */
bool cluster_reason(const struct cluster *cluster, const struct engine_status *s,
                    enum reason_form form, char *buf, size_t size) {
        struct net_cluster_info info = {0};
        bool empty = !s->repl.primary && !s->repl.founded && s->repl.n_members > 0 && s->repl.progress.donor == 0;
        const char *waits = s->repl.adopted > 0 ? "; this node waits for the cluster's tree" : "; this node is empty and waits for the cluster's tree";
        const enum store_room room = s->repl.primary ? store_room(engine_store(cluster->engine)) : STORE_HAS_ROOM;
        const char *own = NULL;
        struct awaited awaited;

        awaited_find(cluster, s, &awaited);
        if (s->repl.damaged)
                (void)snprintf(buf, size, "%s; healing: %s", s->store_reason,
                               cluster_info(cluster, &info) && !info.connected && info.problem[0] ? info.problem : s->repl.reason);
        else if (s->store_reason[0])
                (void)snprintf(buf, size, "%s", s->store_reason);
        else if (cluster_info(cluster, &info) && !info.connected && info.problem[0])
                (void)snprintf(buf, size, "not connected to the cluster: %s", info.problem);
        else if (s->repl.stale || (!s->repl.primary && s->repl.founded && info.votes.weakness != WEAKNESS_NONE && !info.votes.quorate)) {
                waiting_reason(cluster, &s->repl, &awaited, buf, size);
                return false;
        } else if (room >= STORE_REFUSES_WRITES)
                (void)snprintf(buf, size, "the disk that holds the database is full: free some space%s",
                               room == STORE_REFUSES_WRITES ? ", or delete files in the tree" : " outside the tree");
        else if (empty && info.connected && !info.votes.quorate) /* the cluster may well exist, out of reach */
                (void)snprintf(buf, size, "no quorum%s", waits);
        else
                own = s->repl.reason;
        if (own && s->repl.progress.save_failed && !s->repl.stalled) /* replication knows no paths */
                (void)snprintf(buf, size, "%s (%s" CONFLICTS_SUFFIX ")", own, cluster->db);
        else if (own)
                (void)snprintf(buf, size, "%s%s%s", own, empty ? waits : "",
                               empty && !s->repl.any_founded ? "; to create a cluster, run `coterie cluster init` on one node" : "");
        if (own && s->repl.obstacle == OBSTACLE_FEW_VOTES)
                other_trees_reason(cluster, &s->repl, buf + strlen(buf), size - strlen(buf));
        const bool ends_with_own = s->repl.damaged || (own && !empty);
        if (form == REASON_FULL)
                append_awaited(cluster, &s->repl, &awaited, ends_with_own && s->repl.obstacle == OBSTACLE_FORGETFUL, buf, size);
        return own != NULL;
}

void cluster_fail_call(const struct cluster *cluster, struct ctl_call *c, errint_t error, const char *what) {
        struct engine_status s;

        engine_status(cluster->engine, &s);
        if (error == -EIO && (s.repl.stalled || s.stepped_out)) {
                ctl_call_fail(c, CTL_FAILED, "%s%sthe outcome is unknown: %s", what, what[0] ? ": " : "", s.repl.reason);
                return;
        }
        if (error == -EROFS) {
                char reason[512];
                cluster_reason(cluster, &s, REASON_FULL, reason, sizeof(reason));
                ctl_call_fail(c, s.store_failed ? CTL_FAILED : CTL_NO_QUORUM, "%s%sthe node is read-only: %s", what, what[0] ? ": " : "",
                              reason[0] ? reason : "no quorum");
                return;
        }
        ctl_call_fail(c, CTL_FAILED, "%s%s%s", what, what[0] ? ": " : "",
                      error == -EOPNOTSUPP ? "needs a higher feature level; run `coterie cluster upgrade`" : strerror(-error));
}

/* --- coterie cluster init, on a running daemon */

static void init_done(void *ctx, errint_t error) {
        struct ctl_call *c = ctx;

        if (error == -EEXIST)
                ctl_call_fail(c, CTL_FAILED, "this node already belongs to a cluster; see `coterie members`");
        else if (error < 0)
                ctl_call_fail(c, CTL_FAILED, "the database cannot be written: %s", strerror(-error));
        else
                ctl_call_reply(c, CTL_OK, "", NULL, 0);
}

void cluster_command(const struct cluster *cluster, struct audit *audit, struct ctl_call *c) {
        const char *name = ctl_call_count(c) > 1 ? ctl_call_word(c, 1) : NULL;
        struct net_cluster_info info;
        uint8_t id[CLUSTER_ID_SIZE];

        if (!name && strcmp(ctl_call_word(c, 0), "upgrade") == 0) {
                upgrade_command(cluster, c);
                return;
        }
        if (!name && strcmp(ctl_call_word(c, 0), "force-quorum") == 0) {
                absent_force_command(cluster, audit, c, false);
                return;
        }
        if (!name && strcmp(ctl_call_word(c, 0), "force-quorum-if-quorate") == 0) {
                absent_force_command(cluster, audit, c, true);
                return;
        }
        if (name && strcmp(ctl_call_word(c, 0), "init-if-needed") == 0) {
                founding_command(cluster, c, name);
                return;
        }
        if (strcmp(ctl_call_word(c, 0), "init") != 0) {
                ctl_call_fail(c, CTL_USAGE, "usage: cluster init [NAME] | upgrade | force-quorum");
                return;
        }
        if (name && cluster_info(cluster, &info) && strcmp(name, info.cluster_name) != 0) {
                char quoted[300];
                ctl_call_fail(c, CTL_FAILED, "%s%s%s",
                              info.connected ? "corosync's cluster is named " : "not connected to corosync, so the name cannot be compared",
                              info.connected ? log_quote(info.cluster_name, strlen(info.cluster_name), quoted, sizeof(quoted)) : "",
                              info.connected ? ": set cluster_name in corosync.conf, or give that name" : "");
                return;
        }
        env_random_bytes(id, CLUSTER_ID_SIZE);
        engine_found(cluster->engine, id, init_done, c);
}
