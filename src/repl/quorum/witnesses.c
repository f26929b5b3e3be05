/* witnesses.c: see witnesses.h. */
#include "witnesses.h"

static bool is_in_ring(const struct quorum_verdict *q, uint32_t node) {
        for (size_t i = 0; i < q->n_nodes; i++)
                if (q->nodes[i] == node)
                        return true;
        return false;
}

static bool is_majority(const struct quorum_verdict *q, uint32_t votes) {
        return 2 * (uint64_t)votes > q->expected_votes;
}

/* 0 if there is none. */
static uint32_t find_partner(const struct witnesses *w, const struct nodelist *nodes, uint32_t self,
                             const struct quorum_verdict *q) {
        const struct listed_node *other = NULL;

        for (const struct listed_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
                if (n->id == self || node_ids_has(&w->treeless, n->id))
                        continue;
                if (other)
                        return 0;
                other = n;
        }
        if (!other || is_majority(q, other->votes) || is_majority(q, q->node_votes))
                return 0;
        return other->id;
}

static enum witness_kind kind_of(const struct witnesses *w, uint32_t partner, uint32_t self,
                                 uint32_t node) {
        if (!w->enabled || node == self)
                return WITNESS_NONE;
        if (node_ids_has(&w->treeless, node))
                return WITNESS_TREELESS;
        return node == partner ? WITNESS_PARTNER : WITNESS_NONE;
}

void witnesses_count(const struct witnesses *w, const struct nodelist *nodes, uint32_t self,
                     struct quorum_verdict *q) {
        if (!w->enabled)
                return;
        q->has_witnesses = true;
        q->partner = w->empty ? 0 : find_partner(w, nodes, self, q);
        for (const struct listed_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
                if (kind_of(w, q->partner, self, n->id) == WITNESS_NONE)
                        continue;
                /* Also while it is absent, or the rule for splits would change with the ring. */
                q->weak = true;
                if (is_in_ring(q, n->id))
                        q->device_votes += n->votes;
        }
}

void witnesses_describe(const struct witnesses *w, const struct quorum_verdict *v, bool all_witness,
                        uint32_t self, struct nodelist *nodes) {
        for (struct listed_node *n = nodes->node; n < nodes->node + nodes->n; n++) {
                n->foreign = node_ids_has(&w->foreign, n->id);
                n->has_directory = node_ids_has(&w->with_directory, n->id);
                n->witness = kind_of(w, v->partner, self, n->id);
                n->counts_without_daemon = n->in_ring && n->id != self && n->votes > 0 &&
                                           (n->witness != WITNESS_NONE || all_witness);
        }
}
