/* founding.c: see founding.h. */
#include "founding.h"

#include "core/cluster_id.h"
#include "machine.h"

static bool all_are_empty(const struct repl *r) {
        if (repl_phase(r) != PHASE_MINORITY || repl_is_founded(r) || r->healing || r->stopping)
                return false;
        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                if (!m->in_round || !m->has_state || !(m->state.flags & STATE_QUORATE) ||
                    !cluster_id_is_none(m->state.cluster_id) || member_has_history(m))
                        return false;
        }
        return true;
}

static bool is_member(const struct repl *r, uint32_t node) {
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].id.node == node)
                        return true;
        return false;
}

void founding_propose(struct repl *r, const struct repl_event *ev) {
        if (ev->found.n_nodes == 0 || r->round_told || !all_are_empty(r))
                return;
        for (size_t i = 0; i < ev->found.n_nodes; i++)
                if (!is_member(r, ev->found.nodes[i]))
                        return;
        memcpy(r->founding.cluster_id, ev->found.cluster_id, sizeof(r->founding.cluster_id));
        view_ask_round(r, ROUND_FOUND);
}

void founding_round_ended(struct founding *f) {
        if (f->step == FOUNDING_INITIATOR)
                f->step = FOUNDING_IDLE;
}

void founding_round_initiated(struct founding *f) {
        if (f->step == FOUNDING_IDLE)
                f->step = FOUNDING_INITIATOR;
}

/* A ROUND counts only in the view that it was sent in, so the nodes are still all there. */
void founding_states_complete(struct repl *r) {
        if (r->founding.step != FOUNDING_INITIATOR || !all_are_empty(r))
                return;
        r->founding.step = FOUNDING_WRITING;
        memcpy(r->config.cluster_id, r->founding.cluster_id, sizeof(r->config.cluster_id));
        r->forgetful = false; /* the founder knows all there is */
        r->want_id = true;
        join_persist(r);
}

void founding_persisted(struct repl *r) {
        if (r->founding.step != FOUNDING_WRITING || r->want_id)
                return;
        r->founding.step = FOUNDING_IDLE;
        if (view_notice(r) && r->n_members > 0 && repl_phase(r) != PHASE_LEFT)
                view_ask_round(r, ROUND_QUORUM);
}
