/* founding.c: `coterie cluster init --if-needed`, on a running daemon. Replication decides whether
 * this node founds the cluster (repl/member/founding.h); this file asks it, and says what it is
 * waiting for. */
#include "admin/cluster.h"

#include "admin/nodekeys.h"
#include "core/origin.h"
#include "ctl/import_status.h"

#include <glib.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

static bool is_member(const struct repl_status *s, uint32_t node) {
        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].node == node)
                        return !s->members[i].expelled;
        return false;
}

/* NULL if nothing is known to stand in the way. */
static char *obstacle(const struct cluster *cluster, const struct engine_status *s,
                      const struct nodelist *nodes) {
        g_autoptr(GString) absent = g_string_new(NULL);
        struct net_cluster_info info;
        char text[512];

        if (s->store_failed || !cluster_info(cluster, &info) || !info.connected) {
                (void)cluster_reason(cluster, s, REASON_FULL, text, sizeof(text));
                return g_strdup(text);
        }
        if (nodes->n == 0)
                return g_strdup("corosync's configuration lists no nodes");
        for (size_t i = 0; i < nodes->n; i++)
                if (!is_member(&s->repl, nodes->node[i].id))
                        g_string_append_printf(absent, "%s%s", absent->len > 0 ? ", " : "",
                                               cluster_label(cluster, nodes->node[i].id, text));
        if (absent->len > 0)
                return g_strdup_printf("waiting for %s, which may have the tree", absent->str);
        for (size_t i = 0; i < s->repl.n_members; i++)
                if (s->repl.members[i].has_history)
                        return g_strdup_printf(
                                "%s has files but no cluster, as after a restore; to give them to "
                                "all nodes, run `coterie cluster init` there",
                                cluster_label(cluster, s->repl.members[i].node, text));
        return info.votes.quorate ? NULL : g_strdup("corosync has no quorum");
}

static void propose(const struct cluster *cluster, const uint8_t *id,
                    const struct nodelist *nodes) {
        uint32_t ids[NODELIST_MAX];

        for (size_t i = 0; i < nodes->n; i++)
                ids[i] = nodes->node[i].id;
        engine_found_if_needed(cluster->engine, id, ids, nodes->n);
}

void founding_command(const struct cluster *cluster, struct ctl_call *c, const char *token) {
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
        uint8_t id[32];
        size_t len = sizeof(id);
        struct engine_status s;

        g_checksum_update(sum, (const uint8_t *)token, -1);
        g_checksum_get_digest(sum, id, &len);
        engine_status(cluster->engine, &s);
        if (cluster->net->ops->nodelist(cluster->net, nodes) < 0)
                nodes->n = 0;
        const bool exists = (s.repl.founded && !s.repl.founding) || s.repl.any_founded;
        g_autofree char *why = exists ? NULL : obstacle(cluster, &s, nodes);
        if (!exists && !why)
                propose(cluster, id, nodes);
        g_autofree char *valid = g_utf8_make_valid(why ?: "", -1);
        json_auto_t *o = json_pack("{s:b, s:b, s:s}", "exists", exists, "founded",
                                   exists && memcmp(id, s.repl.cluster_id, CLUSTER_ID_SIZE) == 0,
                                   "obstacle", valid);
        cleanup_free char *body = json_dumps(o, 0);
        POST(body != NULL);
        ctl_call_reply(c, CTL_OK, "", body, strlen(body));
}

/* 0 unless this node still has its own import. */
static uint64_t imported_version(const struct cluster *cluster, struct shared_state *shared) {
        struct engine_status s;
        uint64_t version = 0;

        engine_status(cluster->engine, &s);
        if (s.repl.founded)
                return 0;
        (void)origin_is_import(shared_state_read(shared), &version); /* else it stays 0 */
        shared_state_done_read(shared);
        return version;
}

void founding_announce_import(const struct cluster *cluster, struct shared_state *shared,
                              struct nodekeys *nodekeys) {
        const uint64_t version = imported_version(cluster, shared);
        g_autofree char *published =
                nodekeys_value(nodekeys, nodekeys_self(nodekeys), IMPORT_VERSION_KEY);
        g_autofree char *text = g_strdup_printf("%" PRIu64, version);

        /* These fail only if the node has no room for a key. */
        if (version == 0 && published[0])
                (void)nodekeys_set(nodekeys, IMPORT_VERSION_KEY, NULL, 0);
        if (version != 0 && strcmp(text, published) != 0)
                (void)nodekeys_set(nodekeys, IMPORT_VERSION_KEY, text, strlen(text));
}
