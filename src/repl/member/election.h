/* election.h (private to repl): tracks this node's input to the choice of a state in a round
 * (election_info.h), and holds that of the other members.
 *
 * What must outlast a restart leaves as EFFECT_NOTE. An old note only makes the node report less,
 * and a lost or damaged one makes it forgetful (repl/vouch.h), so nothing waits for the write. */
#pragma once

#include "machine.h"

struct election *election_new(const struct repl_config *config, const struct state *state);
void election_free(struct election *s);

void election_moved(struct repl *r, enum phase from, enum phase to);
void election_quorum(struct repl *r, const struct repl_event *ev); /* each notice, of any ring */
void election_promise(struct repl *r); /* the epoch of this round is about to be promised */
/* Whether this node has brought its tree into a new cluster, and has promised nothing there. */
bool election_is_founder(const struct repl *r);

/* The newest change that is older than the machine's recent operations. */
void election_set_settled(struct election *s, struct change_id id);
struct change_id election_settled(const struct election *s);
struct change_id election_acked(const struct repl *r);  /* the newest one known to be stable */
bool election_answered_early(const struct election *s); /* it may have, in its last epoch */
void election_stable(struct repl *r);                   /* the stable position moved */
void election_barrier(struct repl *r, uint64_t seq); /* a caller on some node asked for a flush */
void election_flushed(struct repl *r);               /* this node's disk has flushed */
void election_leased(struct election *s, uint64_t token); /* an operation has taken a lease */

void election_encode_info(const struct repl *r, struct enc *e);
/* Keeps a member's info until its next one. NULL if there is none in these bytes. */
const struct election_info *election_take_info(struct election *s, size_t member, const void *p,
                                               size_t n);

/* A machine that carries on for its predecessor after a restart (docs/internals/protocol.md, rule
 * 20). */
void continuation_start(struct repl *r);
void continuation_moved(struct repl *r, enum phase to);
/* True while the epoch has to wait for the JOINED of a member that has just restarted. */
bool continuation_is_awaited(const struct repl *r);
