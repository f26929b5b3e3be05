/* overtake.h: keeps lease tokens rising when a round chooses a restored state (core/origin.h), or
 * the side of a split that has the lower sequence.
 *
 * A restored member cannot leap at its start: it would look newer than a cluster that still runs,
 * and the newest of several copies could no longer be told. So it waits for the choice. If its
 * state is chosen, and no other member vouches for that state, it leaps instead of joining, and
 * asks for another round. There it is chosen again, and the others take its state over. They need
 * not know this rule.
 *
 * A copy of a member's files leaps only if all nodes are present. Its sequence would otherwise beat
 * the newer tree of one that returns, or the tokens would fall when that tree wins. A backup founds
 * another cluster, and so competes with nobody.
 *
 * A standalone node asks for that round only when it has an operation to send. Until then it shows
 * the backup's position and digest.
 *
 * After a split, the holders of the chosen state leap in the same way, to the highest token that a
 * member announces. They keep their locks. Where no lease was taken, nobody leaps. */
#pragma once

#include "repl/repl.h"

/* Called when r->best is known. True: this node must not join, and another round is coming. */
bool overtake_if_needed(struct repl *r);
/* Called in an active epoch. True: nothing may be sent, because another round is coming. */
bool overtake_before_sending(struct repl *r);
