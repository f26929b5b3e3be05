/* net.h: the transport contract: an ordered multicast with membership, as corosync's CPG gives it and no better. Implementations:
 * net_loop (one node, for standalone), net_corosync, and the simulator's.
 *
 * Promised: every member of a view that delivers two messages delivers them in the same order; a sender's messages keep their order; a
 * sender delivers its own messages. Not promised: that all members of a view deliver the same tail before the next view; that a
 * message sent in one view is delivered in it; that CONFCHG and TOTEM come together; that quorum notices come in any order
 * relative to views, or at all.
 *
 * Threads: callbacks come from the transport's own thread (net_loop: from the thread that calls net_send), one at a time but for stand_in; they hand
 * the event over and return. Except in `deliver`, corosync's thread avoids the disk (base/disk_wait.h). net_send never blocks and never sleeps. */
#pragma once

#include "repl/quorum.h"
#include <sys/uio.h>

struct net_member {
        uint32_t node, pid;
};
struct net_ring {
        uint32_t node;
        uint64_t seq;
};
#define NET_LINKS_MAX     8u /* corosync's limit */
#define NET_DATAGRAM_SIZE 76u
#define NET_DATAGRAM_PID  0u /* marks a datagram in `deliver`; of those, only the sender's node is promised */
struct net_handler {
        void (*deliver)(void *ctx, struct net_member sender, const void *data, size_t len);
        void (*view)(void *ctx, struct net_ring ring, const struct net_member *members, size_t n);
        void (*quorum)(void *ctx, const struct quorum_verdict *q); /* again for the same ring whenever a field changes */
        void (*writable)(void *ctx); /* after -EAGAIN: send again */
        void (*closed)(void *ctx, const char *reason); /* connection lost; the transport tries again by itself */
        void *ctx;
};
enum net_presence {
        NET_PRESENT,
        NET_ABSENT,   /* leaves the group, calls `closed`, and stays out */
        NET_IF_NEEDED /* stays out as long as the group's members have a quorum */
};
struct net;
struct net_ops {
        errint_t (*start)(struct net *n);                                    /* connects or keeps trying in the background */
        errint_t (*send)(struct net *n, const struct iovec *iov, int n_iov); /* -EAGAIN: not taken, writable() will come; -ENOTCONN */
        void (*send_datagram)(struct net *n, uint32_t node, uint16_t port, const uint8_t *data); /* only with direct_port */
        /* on: leaves the group, calls `closed`, and does not connect until called with off. Does not block; allowed before start. NULL in
         * a transport without other members. */
        void (*suspend)(struct net *n, bool on);
        /* The next three are for a node whose disk hangs, and are NULL where suspend is. This one is independent of suspend, and does not block. */
        void (*set_presence)(struct net *n, enum net_presence presence);
        /* From `deliver`, once the message has its place in the order: on before what may block for long, off afterwards. */
        void (*allow_stand_in)(struct net *n, bool on);
        /* While that is allowed, does some of the work of the transport's thread, callbacks included. Returns 1 if more is waiting, and
         * -ENOTCONN if the connection is lost; `closed` comes when that thread is back. */
        int (*stand_in)(struct net *n);
        void (*leave)(struct net *n);
        void (*close)(struct net *n);
        uint32_t (*node_id)(struct net *n); /* 0 while unknown */
        errint_t (*node_name)(struct net *n, uint32_t node, char *buf, size_t size);
        errint_t (*nodelist)(struct net *n, struct nodelist *ret); /* any thread; sorted by id; follows reloads; -ENOTCONN */
};
struct net {
        const struct net_ops *ops;
};
#define NET_MESSAGE_MAX (96u * 1024u) /* one message; larger things are fragmented above */

struct net *net_loop_new(uint32_t node, const struct net_handler *handler);

/* net_corosync: CPG (model v1, with ring ids), libquorum, libvotequorum, cmap. One thread of its own talks to corosync; net_send
 * queues what corosync does not take at once. Corosync's absence, death or restart is survived: `closed` tells, and the thread connects again by itself.
 *
 * Seen on corosync 3.1.7, and what the simulator therefore does: CONFCHG carries no ring id, TOTEM follows it; a daemon's join, leave or death
 * gives CONFCHG only; another node's corosync dying gives TOTEM only; a fast merge gives two CONFCHG and one TOTEM; a process that
 * joins during a ring change gets TOTEM before its own CONFCHG. `view` is called before the first message, and at the latest at the
 * end of the batch, that follows any of them. */
struct net_corosync_config {
        const char *group; /* CPG group: one per tree */
        int network;       /* a network namespace where corosync's sockets are, entered by the transport's own thread; -1: this process's.
                              Closed with the transport */
        bool ignores_shutdown; /* else it leaves the group before corosync stops, and calls `closed` */
        uint16_t direct_port; /* 0: none */
        struct metrics *metrics; /* for that port */
        void (*nodes_changed)(void *ctx); /* may be NULL; on the transport's thread: node_id or node_name may have new answers */
        void *ctx;
};
struct net_cluster_info {
        bool connected;
        bool stepped_out; /* not connected because of set_presence */
        char cluster_name[256];
        uint64_t config_version; /* of corosync.conf; 0: it has none */
        char problem[256]; /* why not connected, in words */
        char direct_problem[512]; /* why direct_port is not open, or "" */
        uint32_t token_ms, consensus_ms; /* effective; 0 while unknown */
        uint32_t links_down; /* redundant links to nodes of the ring */
        struct quorum_verdict votes; /* the last one, of whatever ring, without its nodes */
        bool all_witness; /* net_corosync_force_quorum has made all other nodes of the ring witnesses */
};
struct net *net_corosync_new(const struct net_corosync_config *config, const struct net_handler *handler);
/* Asks corosync to call the present nodes quorate. If it does already and has_witnesses is set, all other nodes of the ring are witnesses
 * until one leaves, or enough have joined. Any thread; returns at once, and a failure is logged. */
void net_corosync_force_quorum(struct net *n);
/* The same, but does nothing if corosync has no quorum by then. */
void net_corosync_force_witnesses(struct net *n);
void net_corosync_set_witnesses(struct net *n, const struct witnesses *w); /* any thread */
void net_corosync_info(struct net *n, struct net_cluster_info *ret);
/* The sockets of direct_port, for a successor: the caller owns a copy, or gets -1. Adopting takes it, before `start`. */
int net_corosync_copy_socket(struct net *n, unsigned link);
void net_corosync_adopt_socket(struct net *n, unsigned link, int fd);
