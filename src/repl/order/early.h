/* early.h (private to repl): `acknowledge = local` (protocol.md, rule 23). A request is answered
 * early if its answer comes once this node has it, before it is stable. Until it is, it stays in
 * the backlog here, which counts against the send window. It is never sent again: if another
 * history wins, the takeover saves it like any other discarded change.
 *
 * The machine owns the struct. */
#pragma once

#include "machine.h"

struct fork;

struct early *early_new(void);
void early_free(struct early *e);

/* After each event. Asks for a round if the option has changed since this node's STATE. */
void early_announce(struct repl *r);
/* Whether a change may have been answered on another member, and not have arrived here yet. */
bool early_elsewhere(const struct repl *r);
/* Whether a request that is sent now is answered early, unless it concerns a lock directory. */
bool early_applies(const struct repl *r, const struct request *q);
/* Whether a message with nothing but such requests may have TRAFFIC_UNHURRIED. */
bool early_is_unhurried(const struct repl *r);
uint64_t early_batch_ms(const struct repl *r); /* how long their acknowledgement may wait */
/* Lock directories. Ask the first before the operation is applied, and the second after. */
bool early_names_lock(const struct tree *t, const struct op *op);
bool early_took_lock(const struct change_set *changes);

void early_answered(struct repl *r, const struct request *q);
void early_stable(struct repl *r);
uint64_t early_lowest(const struct repl *r); /* request number in the backlog; 0: it is empty */
uint64_t early_bytes(const struct repl *r);

/* A takeover. Whether this change was answered early, and has not succeeded in their history. */
bool early_is_lost(const struct repl *r, const struct state *theirs, const struct op_origin *o);
void early_find_losses(struct repl *r, const struct fork *f, const struct discarded *list);
/* Empties the backlog, and returns those losses. They are valid until the next step. */
const struct lost_change *early_take_losses(struct repl *r, size_t *ret_n);
