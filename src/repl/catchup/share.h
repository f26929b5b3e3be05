/* share.h (private to repl): throttles writers, so that nodes that catch up get a share of the ring
 * (protocol.md, rule 21).
 *
 * ASK and GIVE are multicast, so every member can follow every transfer without further messages.
 * During a newcomer's throttling period, a member begins an operation only if its token bucket is
 * not empty. The bucket fills with the bytes that donors give, and slowly with time. A newcomer
 * keeps all that writers can send under this rule, so one attempt is enough for it.
 *
 * A period that times out or runs out of attempts is followed by a back-off, in which nobody is
 * throttled for that node. The machine owns the struct. */
#pragma once

#include "machine.h"

#define SHARE_ATTEMPTS       4u /* of a newcomer in one period */
#define SHARE_TIMEOUT_FACTOR 6u /* times ack_timeout without a GIVE: the first period times out */

struct share *share_new(void); /* release with free() */
/* The round ends, and all transfers with it. Failures of newcomers are remembered. */
void share_round_ended(struct repl *r);
/* A message of this round was delivered. */
void share_delivered(struct repl *r, size_t from, enum wire_type type, const void *body,
                     size_t len);

/* Whether this node may begin to send another operation. */
bool share_admits(struct repl *r);
void share_charge(struct repl *r, size_t bytes); /* it has begun one */
/* When share_admits() must be asked again, on the machine's clock. 0: nothing is held back. */
uint64_t share_next_check(const struct repl *r);

/* One attempt to catch up, as the newcomer counts it. */
struct share_attempt {
        uint64_t began_ms, last_piece_ms;
        uint64_t received;
        uint64_t largest_op;
};
/* How many bytes of delivered operations the newcomer keeps. */
uint64_t share_backlog_max(const struct repl *r, const struct share_attempt *attempt);
