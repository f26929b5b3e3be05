/* corosync_link.h (private to net): one connection to corosync: CPG, quorum, votequorum and cmap, opened and closed together. Only the
 * thread of net_corosync, or its stand-in, calls these, except for link_send. Codes of the libraries become errint_t here.
 *
 * While a membership forms, corosync leaves requests to cmap unread, and its main loop spins on them
 * at real-time priority. So the configuration is read only when it has changed. */
#pragma once

#include "corosync_votes.h"
#include "knet_links.h"
#include "net/net.h"
#include "shutdown_watch.h"
#include <corosync/cfg.h>
#include <corosync/cmap.h>
#include <corosync/cpg.h>
#include <corosync/quorum.h>
#include <corosync/votequorum.h>
#include <poll.h>
#include <pthread.h>

#define LINK_TWICE                                                                                                                         \
        "another coteried with this node id is already in this group: stop it, give this tree its own `group`, or give the nodes "      \
        "different ids"
#define LINK_SHUTDOWN "corosync is shutting down"

struct corosync_link {
        bool open;
        cpg_handle_t cpg;
        quorum_handle_t quorum;
        votequorum_handle_t votequorum;
        cmap_handle_t cmap;
        bool has_cpg, has_quorum, has_votequorum, has_cmap;
        int cpg_fd, quorum_fd, cmap_fd;
        uint32_t node;

        /* What the callbacks saw and `view` has not told yet. */
        bool view_pending, has_ring, has_members;
        struct net_ring ring;
        struct net_member members[CPG_MEMBERS_MAX];
        size_t n_members;
        bool joined; /* we are in the member list */
        bool twice;  /* and so was another process with our node id when we came */

        struct shutdown_watch *shutdown; /* may be NULL */
        enum { LEAVE_NONE, LEAVE_WANTED, LEAVE_SENT } leave; /* see link_begin_leave */

        struct votes votes;
        struct knet_links knet;
        struct nodelist nodelist;
        struct net_cluster_info config; /* only the fields that come from cmap */
        bool delivered; /* a message, in the last link_dispatch */
        bool config_stale; /* cmap has changed since the nodelist was read */
        uint64_t reloaded_ms; /* when it last did; 0: never */
        bool info_new;     /* link_read_info has something to tell */

        const struct net_handler *handler;
};

extern pthread_mutex_t link_handles_lock; /* held while any connection to corosync is opened or closed */

errint_t link_error_of(cs_error_t code);
/* A connection to libcfg of the caller's own. Any thread. */
errint_t link_open_cfg(corosync_cfg_handle_t *ret);
void link_close_cfg(corosync_cfg_handle_t cfg);

/* shutdown_wake: the waker for `shutdown`; -1: corosync may stop without asking.
 * -EAGAIN: try later; ret_reason says why, in one line with the remedy. */
errint_t link_open(struct corosync_link *l, const char *group, const struct net_handler *handler, int shutdown_wake, char *ret_reason,
                   size_t reason_size);
void link_close(struct corosync_link *l);
/* All that is ready on these connections. -ENOTCONN: the connection is gone; -EEXIST: LINK_TWICE; -ESHUTDOWN: see
 * link_begin_leave. */
enum link_part { LINK_CPG = 1, LINK_QUORUM = 2, LINK_CMAP = 4, LINK_ALL = 7 };
errint_t link_dispatch(struct corosync_link *l, unsigned parts);
#define LINK_IOV_MAX 63 /* libcpg's limit */
/* Any thread, one at a time, also during link_dispatch. */
errint_t link_send(struct corosync_link *l, const struct iovec *iov, unsigned n_iov); /* -EAGAIN: refused for now; -ENOTCONN */
void link_leave(struct corosync_link *l, const char *group);
/* Leaves in the order of the messages: link_send takes no more, and link_dispatch delivers all that precede the leave, and then returns
 * -ESHUTDOWN. Not during link_send. After a failure, call it again. */
errint_t link_begin_leave(struct corosync_link *l, const char *group);
void link_abandon(struct corosync_link *l, const char *group); /* leaves, also during link_dispatch; link_close is still due */
/* Without a link: whether the members of the group lack a quorum. False if corosync does not say.
 * witness_votes: what they count for this node in its daemon's absence. */
bool link_group_lacks_quorum(const char *group, uint32_t witness_votes);
void link_read_info(const struct corosync_link *l, struct net_cluster_info *info);
errint_t link_recount(struct corosync_link *l); /* delivers a verdict if the votes have changed; -ENOTCONN */
