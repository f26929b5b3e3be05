/* direct.h (private to repl): acknowledgements that also go as datagrams, straight to the member
 * that waits for them (protocol.md, rule 26).
 *
 * A datagram only says earlier what the ring will say, so none has to arrive. Each one carries a
 * stamp, and returns the newest stamp that its sender has heard. That *receipt* tells a member that
 * its datagrams arrive, and only then does it delay the ring's copy.
 *
 * The machine owns the struct, and all of it belongs to one round. Without direct_port, these
 * functions have no effect. */
#pragma once

#include "machine.h"

enum datagram_flag {
        DATAGRAM_ASK = 1,  /* send a receipt at once */
        DATAGRAM_LOSSY = 2 /* some of your datagrams were missing a moment ago */
};
struct datagram {
        uint64_t epoch;
        uint64_t round;  /* a hash of the round's name, and of both members' part in it */
        uint32_t number; /* among those for this receiver, from 1 */
        uint32_t after;  /* the sender's message that the receiver must have from the ring first */
        uint64_t stamp, heard;
        uint64_t acked, medium;
        struct hash128 digest; /* at `acked` */
        uint32_t flags;
};
void datagram_encode(const struct datagram *g, uint8_t ret[REPL_DATAGRAM_SIZE]);
errint_t datagram_decode(const void *p, size_t n, struct datagram *ret); /* -EBADMSG */

struct direct *direct_new(void); /* for free() */
void direct_round_ended(struct repl *r);

/* This member has sent the operation or barrier at `seq`, and may wait for it. */
void direct_awaited_by(struct repl *r, size_t member, uint64_t seq);
/* Any member may wait for the present position. */
void direct_awaited_by_any(struct repl *r);
/* No later datagram may overtake our message with this number. */
void direct_follow(struct repl *r, uint32_t number);
/* Sends our acknowledgement to those who wait for it. True: the ring's copy can be delayed. */
bool direct_acknowledge(struct repl *r);
uint64_t direct_idle_ms(const struct repl *r); /* for how long */

void direct_receive(struct repl *r, const struct repl_event *ev);
void direct_settle(struct repl *r); /* counts the acknowledgements that can be compared now */

/* Asks all members for their acknowledgement. Returns a stamp if they can be expected to answer,
 * and 0 otherwise. */
uint64_t direct_ask_all(struct repl *r);
/* The same when the last receipts are old. It gives 0 if a member has left a request unanswered, if
 * there is no other member, or if the members' own votes are no quorum. */
uint64_t direct_ask_all_after_pause(struct repl *r);
/* Whether this node has applied all that they had acknowledged when they answered. */
bool direct_all_answered(const struct repl *r, uint64_t stamp);

/* After each event: probes the paths. Returns when the next probe is due, or 0. */
uint64_t direct_probe(struct repl *r);
enum repl_path direct_path(const struct repl *r, size_t member);
