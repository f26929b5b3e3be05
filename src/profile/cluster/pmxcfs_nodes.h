/* pmxcfs_nodes.h: which nodes have never had the tree, and whether this one may write beside the
 * nodes that run pmxcfs.
 *
 * A *new* node has never had the tree: it has just joined, which empties its database, or it runs
 * only corosync. Its votes count without a daemon (repl/quorum.h). pmxcfs shares the quorum but
 * not the tree. On a node that is not new, it holds an old copy, and each side's HA manager would
 * take the other's guests. A node is new if the tree says so in one of two ways:
 *
 * - /nodes exists, and /nodes/NAME does not.
 * - /nodes/NAME/.coterie-new exists. `pvecm add` makes the directory in advance, and a reinstalled
 *   node still has it, so the members create this empty file when a node enters corosync.conf,
 *   or when its directory appears while it runs pmxcfs.
 *
 * A node ceases to be new once it could have received a tree: as a member, or from another pmxcfs
 * that is not new. The members then remove the file. If it has no directory when it leaves, they
 * make one.
 *
 * Main thread only, unless noted. */
#pragma once

#include "daemon/extension.h"

#define PMXCFS_NODES_UNKNOWN (-1) /* corosync has not answered yet */

struct pmxcfs_nodes;

struct pmxcfs_nodes *pmxcfs_nodes_new(const struct extension_host *host);
/* Before the engine runs, under the state's lock. */
void pmxcfs_nodes_load(struct pmxcfs_nodes *p, const struct tree *t);
errint_t pmxcfs_nodes_start(struct pmxcfs_nodes *p);
void pmxcfs_nodes_stop(struct pmxcfs_nodes *p);
void pmxcfs_nodes_free(struct pmxcfs_nodes *p);

/* Under the state's write lock. live: the change happens now, and is not being caught up on. */
void pmxcfs_nodes_tree_changed(struct pmxcfs_nodes *p, const struct tree *t, bool live);
void pmxcfs_nodes_tick(struct pmxcfs_nodes *p);
/* Any thread. A node whose pmxcfs may hold an old copy, 0 for none, or PMXCFS_NODES_UNKNOWN. */
int64_t pmxcfs_nodes_obstacle(const struct pmxcfs_nodes *p);
/* Any thread. Whether a new node runs pmxcfs. */
bool pmxcfs_nodes_any_is_new(const struct pmxcfs_nodes *p);
