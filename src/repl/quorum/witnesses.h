/* witnesses.h (private to repl): the nodes of the ring whose votes count like a quorum device's, so
 * that the members can go on without a daemon there (docs/internals/protocol.md, rule 27).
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

#include "repl/quorum.h"

/* Adds the witnesses to a verdict that is complete otherwise. */
void witnesses_count(const struct witnesses *w, const struct nodelist *nodes, uint32_t self,
                     struct quorum_verdict *q);
