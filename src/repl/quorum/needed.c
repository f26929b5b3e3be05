/* needed.c: see needed.h. */
#include "needed.h"

static bool would_wait(const struct member *members, size_t n, bool forgiven) {
        struct choice c;

        choose(members, n, forgiven, &c);
        if (repl_variant(VARIANT_EXPELS_NEEDED))
                return c.kind == CHOICE_MINORITY;
        return c.kind != CHOICE_READY;
}

/* What the round has changed in a member's STATE so far. */
static void update_state(const struct repl *r, struct member *m, struct election_info *info) {
        const bool has_adopted = m->synced && r->epoch_active;
        const bool holds_best = join_holds_best(r, &m->state);

        if (has_adopted)
                m->state.flags &= (uint8_t)~STATE_FORGETFUL;
        if (!m->election_info)
                return;
        *info = *m->election_info;
        m->election_info = info;
        info->survivor = has_adopted || (info->survivor && holds_best);
        if (m->synced || holds_best) { /* it has noted the late members with its promise */
                m->state.promised = r->choice.epoch;
                info->peers.known = false;
        }
}

bool needed_by_round(const struct repl *r, uint64_t late) {
        const struct quorum_verdict *q = view_notice(r);
        cleanup_free struct member *members = xcalloc(r->n_members, sizeof(*members));
        cleanup_free struct election_info *infos = xcalloc(r->n_members, sizeof(*infos));

        if (!q || !q->quorate) /* they would not help either */
                return false;
        for (size_t i = 0; i < r->n_members; i++) {
                struct member *m = &members[i];
                *m = r->members[i];
                m->in_round = m->in_round && m->has_state && !(late >> i & 1);
                if (r->chosen)
                        update_state(r, m, &infos[i]);
        }
        for (size_t i = 0; i < r->n_members; i++)
                if (late >> i & 1 && members[i].id.node == q->partner)
                        members[r->self].state.expected = view_expected_without_partner(q);
        return would_wait(members, r->n_members, false);
}

bool needed_as_expelled(const struct repl *r, bool forgiven) {
        return would_wait(r->members, r->n_members, forgiven);
}
