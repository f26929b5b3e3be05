/* continuation.h (private to repl): a machine that carries on for its predecessor after a restart
 * with a handed-over mount (docs/PROTOCOL.md, rule 20). */
#pragma once

#include "machine.h"

void continuation_start(struct repl *r);
void continuation_moved(struct repl *r, enum phase to);
/* True while the epoch has to wait for the JOINED of a member that has just restarted. */
bool continuation_is_awaited(const struct repl *r);
