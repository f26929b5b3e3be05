/* corosync_info.h (private to net): the copy of what is known about the cluster.
 *
 * Only the transport's thread may use the connection. It copies the nodes, the votes and the
 * configuration when they change, and other threads read the copy without waiting for corosync.
 * The witnesses go the other way: any thread sets them, and the transport's thread counts them. */
#pragma once

#include "net/net.h"

struct net_corosync;

/* Protected by the transport's `lock`. */
struct known_cluster {
        uint32_t node; /* this node's id; 0 until the first connection */
        struct net_cluster_info info;
        struct nodelist nodelist;
        struct witnesses witnesses;
};

/* The transport's thread. */
void corosync_refresh_info(struct net_corosync *c); /* also calls nodes_changed */
void corosync_follow_witnesses(struct net_corosync *c);

/* Any thread: the net_ops of these names. */
uint32_t corosync_node_id(struct net *n);
errint_t corosync_node_name(struct net *n, uint32_t node, char *buf, size_t size);
errint_t corosync_nodelist(struct net *n, struct nodelist *ret);
