/* quorum.h: what `cluster add` and `remove` ask about votes and absent nodes. All answers
 * come from the daemon's status. */
#pragma once

#include "conf_files.h"

/* Whether half of the listed votes, or fewer, make a quorum: after `coterie cluster force-quorum`,
 * or when corosync has lowered it in the same way. A reload of corosync.conf would end that. */
bool quorum_is_forced(const json_t *status);
/* Whether every node of `c` is in the node list of the running corosync. */
bool quorum_knows_all(const struct where *w, const struct conf *c);
/* Whether the members that `c` lists would have a quorum under it. */
bool quorum_holds_under(const struct where *w, const struct conf *c);
/* The votes beyond a quorum, without those of nodes that have no daemon. Negative: too few. */
int64_t quorum_spare_votes(const struct where *w, const struct conf *c);
/* The nodes of `c` that are not members, as operands for a command line. The caller frees it. */
char *quorum_absent_nodes(const struct where *w, const struct conf *c);
