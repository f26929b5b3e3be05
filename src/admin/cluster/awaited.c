/* awaited.c: see admin/awaited.h. */
#include "admin/awaited.h"

#include <glib.h>

#define FORCE_OVERRIDES "`coterie cluster force-quorum` overrides this"
#define NAMES_SHOWN     160u /* bytes, so that a reason keeps room for its remedy */

void awaited_find(const struct cluster *cluster, const struct engine_status *s,
                  struct awaited *ret) {
        struct net_cluster_info info;

        if (!cluster_info(cluster, &info) || s->repl.primary) {
                *ret = (struct awaited){.step = FORCE_STEP_NONE, .force = FORCE_USELESS};
                return;
        }
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        struct awaited_facts facts = {.repl = &s->repl,
                                      .self = cluster->net->ops->node_id(cluster->net),
                                      .store_failed = s->store_failed,
                                      .votes = &info.votes};
        if (info.connected && cluster->net->ops->nodelist(cluster->net, nodes) == 0)
                facts.nodes = nodes;
        awaited_judge(&facts, ret);
}

const char *awaited_names(const struct cluster *cluster, const struct awaited *a,
                          char buf[AWAITED_NAMES_SIZE]) {
        g_autoptr(GString) list = g_string_new(NULL);
        char label[CLUSTER_LABEL_SIZE];

        for (size_t i = 0; i < a->nodes.n; i++) {
                (void)cluster_label(cluster, a->nodes.id[i], label);
                if (i > 0 && list->len + strlen(label) > NAMES_SHOWN) {
                        g_string_append_printf(list, " and %zu more", a->nodes.n - i);
                        break;
                }
                g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", label);
        }
        (void)g_strlcpy(buf, list->len > 0 ? list->str : "the other nodes", AWAITED_NAMES_SIZE);
        return buf;
}

const char *awaited_remedy(const struct awaited *a) {
        switch (a->force) {
        case FORCE_HELPS:
                if (a->ring_lacks_votes)
                        return "; if the rest of the cluster is switched off, " FORCE_OVERRIDES;
                return "; " FORCE_OVERRIDES;
        case FORCE_ELSEWHERE:
                return "; " FORCE_OVERRIDES " on a node that has the tree";
        case FORCE_USELESS:
                break;
        }
        return "";
}
