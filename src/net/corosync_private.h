/* corosync_private.h (private to net): what the files of the transport over corosync share.
 *
 *   net_corosync.c    the thread: connecting, dispatching, standing in for it, and ending it
 *   corosync_send.c   sending, directly or through the queue
 *   corosync_info.c   the copy of what is known about the cluster
 *
 * Lock order: link_lock, then send_lock, then lock. */
#pragma once

#include "callback_relay.h"
#include "corosync_info.h"
#include "corosync_link.h"
#include "corosync_send.h"
#include "datagrams.h"

#include <pthread.h>
#include <stdatomic.h>

struct net_corosync {
        struct net net;
        struct callback_relay relay;
        struct net_handler handler; /* through the relay */
        char group[CPG_MAX_NAME_LENGTH];
        pthread_t thread;
        bool started, abandoned; /* abandoned: the thread did not end, and keeps this struct */
        int wake_fd, network;
        bool ignores_shutdown;
        _Atomic bool force_quorum, force_witnesses, witnesses_changed;
        struct corosync_link link; /* the thread's own, but for link_send while `connected` */
        pthread_mutex_t link_lock; /* makes it so: held by the thread unless it allows a stand-in */
        pthread_mutex_t send_lock; /* serializes link_send, and keeps the link open for it */
        _Atomic unsigned direct_sends;
        struct datagrams *datagrams; /* NULL without direct_port */
        bool datagrams_stale;        /* the thread's own */
        uint32_t votes_as_witness;   /* likewise: what the partner counts for an absent daemon */

        pthread_mutex_t lock; /* guards what follows */
        struct send_queue queue;
        struct known_cluster known;
        bool connected, stop, leave;
        bool suspended, suspend_pending; /* pending: the thread has not acted on it yet */
        enum net_presence presence;
        void (*nodes_changed)(void *ctx);
        void *nodes_ctx;
};

/* A default mutex used rightly does not fail. */
static inline void lock(struct net_corosync *c) {
        (void)pthread_mutex_lock(&c->lock);
}

static inline void unlock(struct net_corosync *c) {
        (void)pthread_mutex_unlock(&c->lock);
}

static inline struct net_corosync *corosync_of(struct net *n) {
        return CONTAINER_OF(n, struct net_corosync, net);
}
