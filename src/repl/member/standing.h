/* standing.h (private to repl): tracks what this node can claim in a round (claim.h), and holds the
 * claims of the other members.
 *
 * What must outlast a restart leaves as EFFECT_NOTE. A note that is lost, old or damaged only makes
 * the node claim less, so nothing waits for it to be written. */
#pragma once

#include "machine.h"

struct standing *standing_new(const struct repl_config *config, const struct state *state);
void standing_free(struct standing *s);

void standing_moved(struct repl *r, enum phase from, enum phase to);
void standing_promise(struct repl *r); /* the epoch of this round is about to be promised */

/* The newest change that is older than the machine's recent operations. */
void standing_set_settled(struct standing *s, struct change_id id);
struct change_id standing_settled(const struct standing *s);
void standing_stable(struct repl *r);                /* the stable position moved */
void standing_barrier(struct repl *r, uint64_t seq); /* a caller on some node asked for a flush */

void standing_encode_claim(const struct repl *r, struct enc *e);
/* Keeps a member's claim until its next one. NULL if there is none in these bytes. */
const struct claim *standing_take_claim(struct standing *s, size_t member, const void *p, size_t n);

/* A machine that carries on for its predecessor after a restart (docs/PROTOCOL.md, rule 20). */
void continuation_start(struct repl *r);
void continuation_moved(struct repl *r, enum phase to);
/* True while the epoch has to wait for the JOINED of a member that has just restarted. */
bool continuation_is_awaited(const struct repl *r);
