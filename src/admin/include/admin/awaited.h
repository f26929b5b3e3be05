/* awaited.h: the nodes that a read-only node waits for, and whether `coterie cluster force-quorum`
 * would end that wait.
 *
 * The replication knows why it waits, but neither the configured nodes nor the witnesses. This
 * module adds them to its reason, for status, the log and the errors of commands.
 *
 * Any thread may call. */
#pragma once

#include "admin/cluster.h"

enum force_effect {
        FORCE_USELESS,
        FORCE_HELPS,
        FORCE_ELSEWHERE /* this node has no tree, but a member that has one can end the wait */
};

struct awaited {
        struct net_ids nodes; /* none unless the node waits for others */
        enum force_effect force;
        bool ring_lacks_votes; /* corosync has no quorum */
};

void awaited_find(const struct cluster *cluster, const struct engine_status *s,
                  struct awaited *ret);

#define AWAITED_NAMES_SIZE 320u
/* "node 1 (one), node 3 (three)". A long list ends in "and 7 more". Returns buf. */
const char *awaited_names(const struct cluster *cluster, const struct awaited *a,
                          char buf[AWAITED_NAMES_SIZE]);
/* What follows the names: "", or a clause that begins with "; " and names the command. Static. */
const char *awaited_remedy(const struct awaited *a);
