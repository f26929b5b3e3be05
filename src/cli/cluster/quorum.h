/* quorum.h: what the `cluster` commands ask about votes and absent nodes. All answers come from
 * the daemon's status and the given files. */
#pragma once

#include "conf_files.h"

/* Whether half of the listed votes, or fewer, make a quorum: after `coterie cluster force-quorum`,
 * or when corosync has lowered it in the same way. A reload of corosync.conf would end that. */
bool quorum_is_forced(const json_t *status);
/* Whether every node of `c` is in the node list of the running corosync. */
bool quorum_knows_all(const struct where *w, const struct conf *c);
/* What the members that `c` lists would have under it, by the rules of votequorum(5). A device
 * counts only if it votes already, under `was`, which may be NULL. */
struct quorum_outlook {
        bool holds;
        uint64_t present, expected;
};
struct quorum_outlook quorum_under(const struct where *w, const struct conf *was,
                                   const struct conf *c);
/* Whether two_node would give each of more than two nodes a quorum by itself. */
bool quorum_can_split(const struct conf *c);
/* The votes beyond a quorum, without those of nodes that have no daemon. Negative: too few. */
int64_t quorum_surplus_votes(const struct where *w, const struct conf *c);
/* The nodes of `c` that are not members, as operands for a command line. The caller frees it. */
char *quorum_absent_nodes(const struct where *w, const struct conf *c);

#define QUORUM_DEVICE_GUIDE "\"Remove the quorum device\" in guide/cluster.md"
#define QUORUM_DEVICE_STEPS                                                                                 \
        "delete the `device` section from a copy of corosync.conf, run `coterie cluster conf apply "        \
        "COPY`, and run `systemctl disable --now corosync-qdevice` on every node (see " QUORUM_DEVICE_GUIDE \
        ")"
uint64_t quorum_node_votes(const struct conf *c);
uint64_t quorum_device_votes(const struct conf *c); /* 0 if none; for any algorithm */
/* A member that `c` lists and the present device does not vote for, or 0. */
uint32_t quorum_member_without_device(const struct where *w, const struct conf *c);
