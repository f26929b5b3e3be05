/* witnesses.h: the nodes of the ring whose votes count like a quorum device's, so that the members
 * can go on without a daemon there (docs/internals/protocol.md, rule 27).
 *
 * Members that hold more than half of all votes go on without asking whether they may be stale.
 * So each epoch must share a node with every such set of members, which leaves two kinds of
 * witness:
 *
 * - A node that has never had the tree. It belongs to no such set.
 * - The *partner*: the other of exactly two nodes that have had the tree, if neither has more than
 *   half of the votes. The only such set then has both.
 *
 * Pure. */
#pragma once

#include "net/net.h"

struct witnesses {
        bool enabled;            /* without it, only daemons and a quorum device count */
        bool empty;              /* this node's tree has no files, and may not be the cluster's */
        struct net_ids treeless; /* the nodes that have never had the tree */
        struct net_ids foreign;  /* those of them that run another filesystem; only for reports */
        /* The members that have acknowledged something in the present epoch. A forced quorum ends
         * when they can do without it. */
        struct net_ids synced;
        /* The nodes that are not treeless because the tree has a directory for them; likewise. */
        struct net_ids with_directory;
};

/* Adds the witnesses to a verdict that is complete otherwise. */
void witnesses_count(const struct witnesses *w, const struct net_nodelist *nodes, uint32_t self,
                     struct net_quorum *q);

/* For reports: fills in what `nodes` says about witnesses, given in_ring and the last count. */
void witnesses_describe(const struct witnesses *w, const struct net_cluster_info *counted,
                        uint32_t self, struct net_nodelist *nodes);

/* For a transport over corosync. Any thread. */
void net_corosync_set_witnesses(struct net *n, const struct witnesses *w);
