/* healing.h (private to repl): how a member with a damaged database takes part in rounds until it
 * has taken over a sound state (docs/internals/protocol.md, rule 22).
 *
 * Its state must never be chosen, and its vote must not make a quorum for a state that is not a
 * sound source. The others need no rule for damage, because it announces one of two STATEs that
 * they know anyway:
 *
 * - It begins each view as an observer: of a reserved cluster, without a vote or a quorum. The
 *   others set it aside, and it sees their STATEs.
 * - If those show a sound source, it asks for a round in which it is a newcomer: of no cluster and
 *   forgetful, with its vote. It then catches up by difference.
 *
 * Each round is judged anew, as if the node were an observer, so its own STATE cannot change the
 * verdict. All functions but healing_new and healing_is_observer do nothing on a sound member. */
#pragma once

#include "catchup/fork.h"
#include "machine.h"

/* Takes the cluster id out of r->config, because the damaged state is not that cluster's. */
struct healing *healing_new(struct repl *r, const struct repl_damage *damage);

void healing_view_began(struct repl *r);
void healing_announce(const struct repl *r, struct wire_state *s);
bool healing_is_observer(const struct wire_state *s);
/* All STATEs are here. True: this node takes no part in the round, and has moved to MINORITY. */
bool healing_stands_back(struct repl *r);
void healing_check(struct repl *r); /* at a timer */
/* An administrator accepts a source that lacks acknowledged changes. */
void healing_force(struct repl *r);
bool healing_withholds(const struct repl *r);

/* For losses_find: what is only a result of the damage is no change of this node. */
bool healing_is_incomplete(const struct repl *r); /* see struct repl_damage */
void healing_adjust_fork(const struct repl *r, struct fork *f);
/* If acknowledged changes are taken back, the list then has an item that raises the alarm. */
void healing_adjust_losses(const struct repl *r, const struct fork *f, struct discarded *list);
void healing_end(struct repl *r); /* the sound state is on disk */
