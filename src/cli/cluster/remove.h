/* remove.h: `coterie cluster remove`: takes nodes out of the cluster. Private to the command.
 *
 * 1. Each node is asked through ssh whether it is the one meant. One in the ring must answer; of an
 *    offline node, the command says that it was not reached.
 * 2. If the others need the nodes' votes for their quorum, as in a cluster of two, the nodes lose
 *    their votes while they are still there to agree.
 * 3. The nodes are retired (retire.h).
 * 4. A corosync.conf without them goes into the tree, and is applied. It stays unapplied while
 *    other lost nodes would keep the members from a quorum.
 *
 * The nodes are retired before corosync.conf forgets their addresses, so a second run can complete
 * an interrupted one. With --keep-corosync there are only steps 1 and 3. */
#pragma once

#include "cli.h"

/* Returns the exit code. */
int cluster_remove_nodes(struct cli *cli);
