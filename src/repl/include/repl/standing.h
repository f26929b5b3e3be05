/* standing.h: tells from the transport's events alone whether the other members still wait for
 * this node (protocol.md, rule 24). The machine knows that too, but cannot run while the disk
 * hangs.
 *
 * Pure. The caller owns the struct, which starts as zeros, and shows it the transport's events in
 * order of arrival. */
#pragma once

#include "repl/repl.h"

#define STANDING_FAREWELL_SIZE 64u

struct standing {
        bool online, closed; /* neither: it has never been connected */
        bool inquorate;
        struct repl_ring ring;
        uint64_t members_hash;
        uint64_t self_bit; /* among the members of the view */
        uint32_t node, round;
        bool expelled, joined, behind; /* in that round */
        uint64_t behind_bytes;         /* delivered while it was behind; never decreases */
};

enum standing_verdict {
        STANDING_AWAITED, /* or nobody is in a position to go on without it */
        STANDING_BEHIND,  /* the others write, and this node has not joined them yet */
        STANDING_OUT,     /* expelled, without a quorum, or without a connection */
};

/* node: this one's id. */
void standing_observe(struct standing *s, uint32_t node, const struct repl_event *ev);
enum standing_verdict standing_verdict(const struct standing *s);
/* The message that tells the others why this node is about to leave. Requires `online`. */
void standing_farewell(const struct standing *s, uint64_t incarnation,
                       uint8_t ret[STANDING_FAREWELL_SIZE]);
