/* awaited.h: the nodes that a read-only node waits for, what `coterie cluster force-quorum` does
 * there, and whether that ends the wait.
 *
 * Status, the log and the commands only print this verdict. The command and the simulator's
 * administrator only carry out its step. Pure. */
#pragma once

#include "repl/repl.h"

struct awaited_facts {
        const struct repl_status *repl;
        uint32_t self;
        bool store_failed;
        const struct quorum_verdict *votes; /* the last one */
        const struct nodelist *nodes;       /* with the witnesses; NULL: not connected */
};

/* One attempt. The command repeats it until the node is primary. */
enum force_step {
        FORCE_STEP_NONE,      /* there is nothing to force, or not yet */
        FORCE_STEP_NO_TREE,   /* refuse: this node has no usable tree */
        FORCE_STEP_NO_VOTES,  /* refuse: the ring has no votes */
        FORCE_STEP_VOTES,     /* quorum_force_votes */
        FORCE_STEP_WITNESSES, /* quorum_force_witnesses */
        FORCE_STEP_FORGIVE,   /* REPL_FORGIVE */
};

enum force_effect {
        FORCE_USELESS,
        FORCE_HELPS,
        FORCE_ELSEWHERE /* this node has no tree, but a member that has one can end the wait */
};

struct awaited {
        struct node_ids nodes; /* none unless the node waits for others */
        enum force_step step;
        enum force_effect force;
        bool ring_lacks_votes; /* corosync has no quorum */
};

void awaited_judge(const struct awaited_facts *f, struct awaited *ret);
