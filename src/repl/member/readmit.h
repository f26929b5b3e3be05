/* readmit.h (private to repl): the way back for a node that was expelled, or that has stepped out
 * of the group because its disk hung (protocol.md, rules 11 and 24).
 *
 * It returns when its back-off is over and a test write shows that its disk keeps up. If the others
 * have to wait for it (needed.h), any test write that ends will do, and there is no back-off.
 *
 * The back-off runs from the expulsion, so a long freeze uses it up. It doubles with each
 * expulsion, and halves for each minute since the previous one.
 *
 * The machine owns the struct. */
#pragma once

#include "machine.h"

struct readmit *readmit_new(void);                 /* release with free() */
void readmit_moved(struct repl *r, enum phase to); /* before the phase changes */
/* This node is expelled, and has the STATEs of the others. `forgiven`: FORGIVE has followed. */
void readmit_judge(struct repl *r, bool forgiven);
/* The driver left the group at this time. Its disk works again. */
void readmit_stepped_out(struct repl *r, uint64_t at_ms);
/* After each event: starts a test write if one is due. */
void readmit_check(struct repl *r);
uint64_t readmit_next_check(const struct repl *r); /* 0: not before the next event */
void readmit_probed(struct repl *r, uint64_t took_ms);
