/* needed.h (private to repl): whether the other members would have to wait for one that is expelled
 * (protocol.md, rule 11).
 *
 * Their votes do not tell. They may also have to wait because they could be stale or have forgotten
 * something, so this module asks choose() about the round that would follow. Pure. */
#pragma once

#include "machine.h"

/* For a member of the round that is not primary. `late` has bits of the view. */
bool needed_by_round(const struct repl *r, uint64_t late);
/* For an expelled member that has the STATEs of the round. `forgiven`: FORGIVE has come too. */
bool needed_as_expelled(const struct repl *r, bool forgiven);
