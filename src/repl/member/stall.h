/* stall.h (private to repl): detects that the cluster makes no progress (protocol.md, rule 19).
 *
 * Two deadlines run on a clock that skips the time in which this node did not run. One expires if
 * none of our messages comes back; an idle member sends probes, so that it notices too. The other
 * expires if view changes follow each other and no request gets through. A member that is slow in
 * a working ring is left to expel.c.
 *
 * A disk that hangs is found by the driver (rule 24), and has the same effect on requests.
 *
 * Only repl.c drives it. The machine owns the struct. */
#pragma once

#include "machine.h"

struct stall *stall_new(void); /* release with free() */
/* Before each event: this much time has passed since the last one. */
void stall_advance(struct repl *r, uint64_t elapsed_ms);
/* A message was delivered, in whatever view or round it was sent. */
void stall_delivered(struct repl *r, uint32_t sender);
/* After each event: begins or ends a stall, and sends a probe if one is due. */
void stall_check(struct repl *r);
/* When stall_check() must run again, on the machine's clock. 0: not before the next event. */
uint64_t stall_next_check(const struct repl *r);
void stall_set_disk(struct repl *r, bool hangs); /* REPL_DISK_HUNG and REPL_DISK_BACK */
bool stall_is_disk(const struct repl *r);
bool stall_is_ring(const struct repl *r);
/* Why the node is stalled, or NULL. The text is static. */
const char *stall_reason(const struct repl *r);
