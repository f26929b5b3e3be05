/* awaited.c: see admin/awaited.h. It predicts what absent_force_command does. */
#include "admin/awaited.h"

#include <glib.h>
#include <string.h>

#define FORCE_OVERRIDES "`coterie cluster force-quorum` overrides this"
#define NAMES_SHOWN     160u /* bytes, so that a reason keeps room for its remedy */

/* What a prediction is made from. */
struct facts {
        const struct repl_status *repl;
        struct net_cluster_info info;
        struct net_nodelist nodes;
        uint32_t self;
};

enum part { PART_ABSENT, PART_EXPELLED, PART_OTHER_TREE, PART_VOTES };

static enum part part_of(const struct facts *f, uint32_t node) {
        for (size_t i = 0; i < f->repl->n_members; i++) {
                if (f->repl->members[i].node != node)
                        continue;
                if (f->repl->members[i].expelled)
                        return PART_EXPELLED;
                return f->repl->members[i].other_tree ? PART_OTHER_TREE : PART_VOTES;
        }
        return node == f->self ? PART_VOTES : PART_ABSENT;
}

static bool lacks_quorum(const struct repl_status *s) {
        return strcmp(s->reason, "no quorum") == 0 || strcmp(s->reason, "quorum was lost") == 0;
}

static bool lacks_source(const struct repl_status *s) {
        return !s->founded || strcmp(s->reason, "no online member has a sound tree") == 0;
}

static bool waits_for_others(const struct facts *f) {
        const struct repl_status *s = f->repl;

        if (s->holding || s->withholds || s->few_votes)
                return true;
        if (part_of(f, f->self) == PART_EXPELLED) /* it rejoins by itself */
                return false;
        if (s->founded && !s->damaged && f->info.weak && !f->info.quorate)
                return true;
        if (!s->apart || s->stalled)
                return false;
        if (!s->founded || lacks_quorum(s))
                return !f->info.quorate;
        return lacks_source(s);
}

/* A witness in the ring has given its vote, and only the partner can bring a tree as well. Waiting
 * does not change a member that has another tree. */
static bool is_awaited(const struct facts *f, const struct net_node *node) {
        const struct repl_status *s = f->repl;
        const enum part part = part_of(f, node->id);

        if (part == PART_VOTES || part == PART_OTHER_TREE)
                return false;
        if (s->stale)
                return node->witness != NET_WITNESS_TREELESS;
        if (s->holding || s->withholds || lacks_source(s))
                return !node->in_ring || node->witness != NET_WITNESS_TREELESS;
        return node->votes > 0 && !node->counts_without_daemon;
}

static void list_awaited(const struct facts *f, struct net_ids *list) {
        if (f->repl->stale && f->repl->n_awaited > 0) {
                for (size_t i = 0; i < f->repl->n_awaited; i++)
                        list->id[list->n++] = f->repl->awaited[i];
                return;
        }
        for (size_t i = 0; i < f->nodes.n; i++)
                if (is_awaited(f, &f->nodes.node[i]))
                        list->id[list->n++] = f->nodes.node[i].id;
}

/* Forcing makes a majority of the ring's votes a quorum, which the members must then hold. */
static bool members_hold_the_ring(const struct facts *f) {
        uint64_t lacking = 0;

        for (const struct net_node *n = f->nodes.node; n < f->nodes.node + f->nodes.n; n++)
                if (n->in_ring && part_of(f, n->id) != PART_VOTES)
                        lacking += n->votes;
        return 2 * lacking < f->info.total_votes;
}

static enum force_effect predict_force(const struct facts *f) {
        const struct repl_status *s = f->repl;

        if (s->holding || s->withholds)
                return s->founded ? FORCE_HELPS : FORCE_ELSEWHERE;
        if (lacks_source(s) || f->info.total_votes == 0)
                return FORCE_USELESS;
        if (f->info.has_witnesses) /* forcing makes witnesses of the whole ring */
                return FORCE_HELPS;
        return !f->info.quorate && members_hold_the_ring(f) ? FORCE_HELPS : FORCE_USELESS;
}

void awaited_find(const struct cluster *cluster, const struct engine_status *s,
                  struct awaited *ret) {
        *ret = (struct awaited){.force = FORCE_USELESS};
        if (cluster->standalone || s->repl.primary || (s->store_failed && !s->repl.damaged))
                return;
        cleanup_free struct facts *f = NEW(struct facts);
        f->repl = &s->repl;
        f->self = cluster->net->ops->node_id(cluster->net);
        (void)cluster_info(cluster, &f->info); /* not standalone */
        if (cluster->net->ops->nodelist(cluster->net, &f->nodes) < 0 || !waits_for_others(f))
                return;
        list_awaited(f, &ret->nodes);
        ret->ring_lacks_votes = !f->info.quorate;
        if (ret->nodes.n > 0 || !s->repl.few_votes) /* else the members have several trees */
                ret->force = predict_force(f);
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
