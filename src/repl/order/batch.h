/* batch.h (private to repl): lets concurrent writers of one node share a round.
 *
 * A message costs every member much more than one more operation in it. Writers that were answered
 * together usually return within a fraction of a round, but not at once, and would each get a
 * message. So after an answer, new operations are held until as many requests are outstanding as
 * before it. If the writers do not return in time, holding is skipped for a growing number of
 * answers. One or two writers never wait.
 *
 * This only delays sending: no rule of the protocol depends on it. Times are the machine's. */
#pragma once

#include "base/base.h"

#define BATCH_WRITERS_MIN 3u
#define BATCH_RETURN_MS   4u /* after an answer, nobody is expected for longer */
#define BATCH_HOLD_MS     2u /* no operation is held for longer */
#define BATCH_SKIP_MAX    64u

/* Zeroed, it holds nothing. The fields are batch.c's. */
struct order_batch {
        size_t expected;
        uint64_t expected_until_ms, held_until_ms;
        unsigned skip, backoff;
};

/* Some of the `outstanding` requests are about to be answered. */
void batch_answering(struct order_batch *b, size_t outstanding, uint64_t now_ms);
/* An operation is ready to be sent. True: keep it, and ask again after the next event. */
bool batch_holds(struct order_batch *b, size_t outstanding, uint64_t now_ms);
/* A message leaves anyway and takes the operations along. */
void batch_release(struct order_batch *b);
/* When to ask batch_holds() again; 0: no need. While writers are expected, a deadline stays armed,
 * which saves waking the timer's thread for each new hold. */
uint64_t batch_deadline(const struct order_batch *b, uint64_t now_ms);
