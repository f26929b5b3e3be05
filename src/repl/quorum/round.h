/* round.h (private to repl): whether the members of a round may choose a state, by their STATEs
 * (docs/internals/protocol.md, rules 3, 5 and 17).
 *
 * Only choose() calls this, once it has found who is set aside. Pure. */
#pragma once

#include "core/cluster_id.h"
#include "machine.h"

/* Whatever a node without a cluster holds is not this cluster's. */
static inline bool is_candidate(const struct member *members, size_t i, const struct choice *c) {
        return members[i].in_round && !c->aside[i] &&
               !cluster_id_is_none(members[i].state.cluster_id);
}

static inline const struct election_info *info_of(const struct member *members, size_t i,
                                                  const struct choice *c) {
        return is_candidate(members, i, c) ? members[i].election_info : NULL;
}

/* All members must come to the same choice, so a rule applies only if all have its flag. */
bool round_all_know(const struct member *members, size_t n, const struct choice *c, uint8_t flag);
/* Fills in the figures of `c`. If it returns false, `c` says why. */
bool round_has_quorum(const struct member *members, size_t n, bool forgive, struct choice *c);
void round_minority(struct choice *c, enum repl_obstacle obstacle, const char *why);
