/* founding.h (private to repl): founds a cluster on request if no node has a tree, however many
 * nodes are asked at once (docs/internals/protocol.md, rule 4).
 *
 * A node that is asked multicasts a ROUND. Of all the ROUNDs of one round, only the first counts,
 * so the next round has one initiator. The initiator founds the cluster if, in that round, every
 * node reports that it has no tree. From then on its own STATEs have the cluster's id, so no later
 * round can be like that. It sends them only when the id is on its disk.
 *
 * The other nodes see an ordinary ROUND, so they may run any version. */
#pragma once

#include "repl/repl.h"

struct founding {
        enum { FOUNDING_IDLE, FOUNDING_INITIATOR, FOUNDING_WRITING } step;
        uint8_t cluster_id[16];
};

/* Does nothing unless this round shows that a cluster is needed. */
void founding_propose(struct repl *r, const struct repl_event *ev);
void founding_round_ended(struct founding *f);
void founding_round_initiated(struct founding *f); /* this node's ROUND has begun the round */
void founding_states_complete(struct repl *r);
void founding_persisted(struct repl *r);
