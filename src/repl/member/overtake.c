/* overtake.c: see overtake.h. */
#include "overtake.h"

#include "core/cluster_id.h"
#include "core/origin.h"
#include "machine.h"

#include <inttypes.h>

static bool holds_chosen_state(const struct repl *r, const struct member *m) {
        return m->in_round && m->aside == ASIDE_NO && !cluster_id_is_none(m->state.cluster_id) &&
               join_holds_best(r, &m->state);
}

static bool another_vouches(const struct repl *r) {
        for (size_t i = 0; i < r->n_members; i++)
                if (i != r->self && holds_chosen_state(r, &r->members[i]) &&
                    !(r->members[i].state.flags & STATE_FORGETFUL))
                        return true;
        return false;
}

/* To the driver, this is a takeover in which the tree stays the same. */
static void store_leap(struct repl *r, const char *why) {
        struct tree_usage usage;

        repl_log(r, 5, "%s: going on at %" PRIu64 ", above all lease tokens", why,
                 r->state->pos.seq);
        stable_rebase(r, false);
        stable_move_barriers(r);
        tree_usage(r->state->tree, &usage);
        struct repl_effect *e = repl_effect(r, EFFECT_REPLACE);
        e->replace.everything = true;
        e->replace.old = r->state;
        e->replace.lost_ino = usage.next_ino;
        e->replace.adopted = r->replaced_adopted = r->adopted;
        r->persist_seq = r->state->pos.seq;
        r->persisting = r->replacing = true;
        r->persist_began = r->now;
}

static bool overtakes_backup(const struct repl *r) {
        if (r->config.restored_floor <= r->state->pos.seq || r->config.overtakes_late ||
            another_vouches(r))
                return false;
        return !r->config.restored_copy || r->choice.complete;
}

static uint64_t highest_token(const struct repl *r) {
        uint64_t token = 0;

        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                if (m->in_round && m->aside == ASIDE_NO && m->election_info)
                        token = MAX_OF(token, m->election_info->token);
        }
        return token;
}

static void leap(struct repl *r) {
        if (overtakes_backup(r)) {
                origin_overtake(r->state, MAX_OF(r->config.restored_floor, highest_token(r)));
                r->config.restored_floor = 0;
                store_leap(r, "the tree was restored");
        } else {
                r->state->pos.seq = highest_token(r);
                store_leap(r, "the other side of a split has granted leases");
        }
}

/* Version 0.9.0, which lacks this flag, does not leap. */
static bool best_will_leap(const struct repl *r) {
        return highest_token(r) > r->best.seq && r->best.flags & STATE_COUNTS_RUNNING;
}

/* Every holder of the state leaps, not only the best one. Else the others could begin the epoch.
 * The other members wait: one that began to catch up would no longer count as a survivor, and the
 * next round might lack a quorum. */
bool overtake_if_needed(struct repl *r) {
        const bool holds = !r->healing && holds_chosen_state(r, repl_me(r));

        if (!best_will_leap(r) && !(holds && overtakes_backup(r)))
                return false;
        if (holds && !r->persisting) /* else the next round tries again */
                leap(r);
        view_ask_round(r, ROUND_QUORUM);
        return true;
}

bool overtake_before_sending(struct repl *r) {
        if (r->config.restored_floor == 0 || !r->next_send)
                return false;
        r->config.overtakes_late = false;
        view_ask_round(r, ROUND_QUORUM);
        return true;
}
