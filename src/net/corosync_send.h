/* corosync_send.h (private to net): hands messages to corosync in the order in which they came.
 *
 * While the queue is empty, the sender calls corosync itself, which saves waking the transport's
 * thread. Otherwise, or if corosync refuses, the message is queued for that thread. A full queue
 * refuses with -EAGAIN, and the handler's `writable` follows when half of it is free. */
#pragma once

#include "net/net.h"

struct message;
struct net_corosync;

/* Protected by the transport's `lock`. */
struct send_queue {
        struct message *first, **last;
        size_t bytes;
        bool want_writable; /* a message was refused for lack of room */
};

/* Any thread: net_ops.send. */
errint_t corosync_send(struct net *n, const struct iovec *iov, int n_iov);

/* The transport's thread, or its stand-in. */
bool corosync_has_queued(struct net_corosync *c);
/* Sends from the head of the queue. ret_blocked: corosync refused one for now. */
errint_t corosync_send_some(struct net_corosync *c, bool *ret_blocked);
void corosync_tell_writable(struct net_corosync *c); /* if that is due */
void corosync_drop_queue(struct net_corosync *c);    /* with c->lock held */
/* Call it after clearing `connected`: from then on, no other thread uses the link. */
void corosync_await_direct_send(struct net_corosync *c);
