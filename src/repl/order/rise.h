/* rise.h (private to repl): how a tree below FEATURE_LEVEL_OLDEST rises to that level. This is rule
 * 18 of docs/internals/protocol.md. Pure.
 *
 * The level is a replicated setting, so it can only change by an operation. While its tree is below
 * the level, a member sends that operation, the *rise*, in front of its first request of each
 * round. Opening a tree therefore changes nothing, and no request is applied at a lower level. That
 * includes one that is sent again after a takeover has brought a lower level back. A second rise,
 * such as another member's, has no effect.
 *
 * The rise is no request, and nobody waits for it. It needs a number all the same, because lineages
 * tell histories apart by those, and a member's numbers must ascend in each history. So the machine
 * sets its first number aside. A history below the level has none of its later ones. */
#pragma once

#include "machine.h"

void rise_start(struct repl *r); /* after continuation_start, and before any request */
/* Call this just before the first bytes of repl.next_send go out. */
void rise_send_if_due(struct repl *r);
bool rise_is_own(const struct repl *r, const struct wire_op *op);
