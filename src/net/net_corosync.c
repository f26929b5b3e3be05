/* net_corosync.c: the transport over corosync. One thread owns the connection: it connects, dispatches, sends what net_send queued, and
 * connects again when corosync went away. Other threads only send (corosync_send.h) and read the copy of what is known (corosync_info.h).
 * While a callback keeps the thread waiting for the disk, another one may stand in for it. */
#include "corosync_private.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/io.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/waker.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define RECONNECT_MS    200
#define RECOUNT_MS      250  /* votes can change without a notice: see corosync_votes.h */
#define STEADY_MS       3000 /* between recounts while the votes are steady */
#define SETTLE_MS       5000 /* after a notice or a reload, the votes do not count as steady */
#define RETRY_MS        2    /* after TRY_AGAIN: corosync gives no notice when it takes messages again */
#define END_WAIT_MS     3000 /* for the thread to end; closing takes libqb two seconds when corosync was killed */
#define STAND_IN_BATCH  256u /* events per call */
#define STEPPED_OUT     "this node left the group when its disk hung, and rejoins once the disk keeps up"

static void corosync_allow_stand_in(struct net *n, bool on) {
        struct net_corosync *c = corosync_of(n);

        (void)(on ? pthread_mutex_unlock(&c->link_lock) : pthread_mutex_lock(&c->link_lock));
}

static bool connect_once(struct net_corosync *c) {
        char reason[sizeof c->known.info.problem] = "";
        bool news;

        if (link_open(&c->link, c->group, &c->handler, c->ignores_shutdown ? -1 : c->wake_fd, reason, sizeof reason) < 0) {
                lock(c);
                news = strcmp(c->known.info.problem, reason) != 0;
                (void)memcpy(c->known.info.problem, reason, sizeof reason);
                unlock(c);
                if (news)
                        log_warning("not connected to the cluster: %s; trying again", reason);
                return false;
        }
        corosync_refresh_info(c);
        lock(c);
        c->known.node = c->link.node;
        c->connected = true;
        unlock(c);
        if (c->nodes_changed)
                c->nodes_changed(c->nodes_ctx);
        const struct net_cluster_info info = c->known.info;
        const bool has_watch = c->link.shutdown != NULL;
        corosync_allow_stand_in(&c->net, true); /* the log may be on a disk that hangs */
        log_info("connected to corosync as node %u of cluster \"%s\"", c->known.node, info.cluster_name);
        if (!has_watch && !c->ignores_shutdown)
                log_warning("cannot follow corosync's shutdown, so restarting it may cost locks; check that /dev/shm has free space");
        corosync_allow_stand_in(&c->net, false);
        return true;
}

static void mark_disconnected(struct net_corosync *c, const char *reason) {
        lock(c);
        c->connected = false;
        c->known.info.connected = false;
        c->known.info.votes.total_votes = 0;
        (void)snprintf(c->known.info.problem, sizeof c->known.info.problem, "%s", reason);
        corosync_drop_queue(c);
        c->queue.want_writable = false;
        unlock(c);
}

static void disconnected(struct net_corosync *c, const char *reason) {
        mark_disconnected(c, reason);
        c->handler.closed(c->handler.ctx, reason); /* first: to close takes libqb two seconds when corosync was killed */
        corosync_await_direct_send(c);
        link_close(&c->link);
}

static bool stopping(struct net_corosync *c) {
        bool stop;

        lock(c);
        stop = c->stop;
        unlock(c);
        return stop;
}

/* Carries out a suspension that was asked for. True: stay disconnected. */
static bool suspending(struct net_corosync *c) {
        lock(c);
        bool pending = c->suspend_pending, suspended = c->suspended;
        c->suspend_pending = false;
        unlock(c);
        if (pending)
                disconnected(c, suspended ? "waiting for the disk" : STEPPED_OUT);
        return pending || suspended;
}

static enum net_presence presence_of(struct net_corosync *c) {
        lock(c);
        enum net_presence presence = c->presence;
        unlock(c);
        return presence;
}

static bool may_connect(struct net_corosync *c) {
        enum net_presence presence = presence_of(c);

        return presence == NET_PRESENT || (presence == NET_IF_NEEDED && link_group_lacks_quorum(c->group, c->votes_as_witness));
}

#define WAKE (LINK_ALL + 1u) /* beside the link's parts */
#define FIRST_SOCKET (2 * WAKE) /* and one bit for each further link */

/* The thread waits for three deliveries per operation; epoll does not register its descriptors anew each time. */
static int open_epoll(const struct net_corosync *c) {
        const struct {
                int fd;
                unsigned part;
        } sources[] = {{c->link.cpg_fd, LINK_CPG}, {c->link.quorum_fd, LINK_QUORUM}, {c->link.cmap_fd, LINK_CMAP}, {c->wake_fd, WAKE}};
        cleanup_fd int fd = epoll_create1(EPOLL_CLOEXEC);

        for (size_t i = 0; i < ARRAY_LEN(sources); i++)
                if (fd < 0 ||
                    epoll_ctl(fd, EPOLL_CTL_ADD, sources[i].fd, &(struct epoll_event){.events = EPOLLIN, .data.u32 = sources[i].part}) < 0)
                        return -errno;
        return steal_fd(&fd);
}

/* Which connections have something to tell, or have ended; all of them now and then, whatever the descriptors say. */
static int await_parts(struct net_corosync *c, int epoll, int timeout_ms) {
        struct epoll_event events[4 + NET_LINKS_MAX];
        int n = epoll_wait(epoll, events, ARRAY_LEN(events), timeout_ms);
        unsigned parts = 0;

        if (n < 0 && errno != EINTR)
                return -errno;
        for (int i = 0; i < n; i++)
                parts |= events[i].data.u32;
        if (parts & WAKE)
                waker_clear(c->wake_fd);
        if (parts & LINK_CPG)
                atomic_store(&c->direct_sends, 0);
        return n <= 0 ? LINK_ALL : (int)(parts & ~WAKE);
}

struct recounts {
        uint64_t last_ms, changed_ms;
};

/* Returns how long the thread may sleep, or -ENOTCONN. While the votes are steady, it counts when it is awake anyway, as for an idle member's probes. */
static int recount_if_due(struct corosync_link *l, struct recounts *r) {
        uint64_t now_ms = env_monotonic_ms(env_system());

        if (l->info_new)
                r->changed_ms = now_ms;
        bool steady = votes_are_steady(&l->votes) && now_ms >= r->changed_ms + SETTLE_MS;
        if (now_ms >= r->last_ms + (steady ? STEADY_MS : RECOUNT_MS)) {
                r->last_ms = now_ms;
                if ((!steady || votes_have_changed(&l->votes)) && link_recount(l) < 0)
                        return -ENOTCONN;
        }
        if (knet_links_poll(&l->knet, l->delivered, l->node, &l->votes.verdict))
                l->info_new = true;
        return steady && !l->info_new ? 2 * STEADY_MS : RECOUNT_MS;
}

/* A delivery shows that no membership is forming, so corosync can be asked (corosync_link.h). */
static errint_t serve_datagrams(struct net_corosync *c, int epoll, unsigned parts) {
        datagrams_receive(c->datagrams, parts / FIRST_SOCKET, &c->handler);
        if (c->link.open && c->link.delivered && c->datagrams_stale) {
                struct datagram_settings *settings = datagrams_read_settings(c->link.cmap, c->link.node);
                c->datagrams_stale = false;
                corosync_allow_stand_in(&c->net, true);
                datagrams_configure(c->datagrams, settings, epoll, FIRST_SOCKET);
                corosync_allow_stand_in(&c->net, false);
        }
        return c->link.open ? 0 : -ENOTCONN; /* a stand-in may have left the group */
}

/* Rule 28 of the protocol. True: corosync has not taken the leave, so try again soon. */
static bool leave_if_asked(struct net_corosync *c) {
        if (!shutdown_watch_was_asked(c->link.shutdown))
                return false;
        (void)pthread_mutex_lock(&c->send_lock);
        errint_t e = link_begin_leave(&c->link, c->group); /* link_dispatch reports a lost connection */
        (void)pthread_mutex_unlock(&c->send_lock);
        return e < 0;
}

/* One connected life: until the connection is gone or stop is asked for. */
static errint_t serve(struct net_corosync *c) {
        cleanup_fd int epoll = open_epoll(c);
        bool blocked = false;
        struct recounts recounts = {0};
        int sleep_ms = RECOUNT_MS;

        if (epoll < 0)
                return epoll;
        atomic_store(&c->force_quorum, false); /* meant for an earlier connection */
        atomic_store(&c->force_witnesses, false);
        corosync_follow_witnesses(c);
        for (;;) {
                int parts = await_parts(c, epoll, blocked ? RETRY_MS : corosync_has_queued(c) ? 0 : sleep_ms);
                errint_t e;

                if (parts < 0)
                        return parts;
                if (stopping(c))
                        return 0;
                if (suspending(c))
                        return -ECANCELED;
                e = link_dispatch(&c->link, (unsigned)parts);
                if (e == 0 && c->datagrams)
                        e = serve_datagrams(c, epoll, (unsigned)parts);
                if (e < 0)
                        return e;
                if (atomic_exchange(&c->force_quorum, false))
                        votes_force(&c->link.votes);
                if (atomic_exchange(&c->force_witnesses, false))
                        votes_force_witnesses(&c->link.votes);
                if (atomic_exchange(&c->witnesses_changed, false)) {
                        corosync_follow_witnesses(c);
                        recounts.last_ms = 0; /* now: a member that lacks votes ceases to be a survivor */
                }
                sleep_ms = recount_if_due(&c->link, &recounts);
                if (sleep_ms < 0)
                        return sleep_ms;
                if (c->link.info_new)
                        corosync_refresh_info(c);
                e = corosync_send_some(c, &blocked);
                if (e < 0)
                        return e;
                blocked |= leave_if_asked(c);
                corosync_tell_writable(c);
        }
}

/* If another client refuses the shutdown, corosync goes on and tells nobody. So the thread connects again as after any loss. */
static void let_corosync_stop(struct net_corosync *c) {
        disconnected(c, LINK_SHUTDOWN);
        (void)poll(NULL, 0, RECONNECT_MS); /* a corosync that has begun to stop admits members for a moment longer */
}

/* Abstract sockets, which corosync's libraries use, belong to a network namespace. */
static void enter_network(const struct net_corosync *c) {
        if (c->network >= 0 && setns(c->network, CLONE_NEWNET) < 0)
                log_warning("cannot enter the network namespace from the service manager, so corosync may be unreachable: %s", strerror(errno));
}

static void *corosync_thread(void *arg) {
        struct net_corosync *c = arg;

        enter_network(c);
        disk_wait_avoid(true);
        corosync_allow_stand_in(&c->net, false);
        while (!stopping(c)) {
                errint_t e;

                if (suspending(c) || !may_connect(c) || !connect_once(c)) {
                        struct pollfd fd = {.fd = c->wake_fd, .events = POLLIN};

                        if (poll(&fd, 1, RECONNECT_MS) > 0) /* stop, or a message queued just before the connection was lost */
                                waker_clear(c->wake_fd);
                        continue;
                }
                e = serve(c);
                if (e == 0) {
                        corosync_await_direct_send(c);
                        if (c->leave)
                                link_leave(&c->link, c->group);
                        link_close(&c->link);
                        break;
                }
                if (e == -ESHUTDOWN && c->link.open)
                        let_corosync_stop(c);
                else if (e != -ECANCELED && c->link.open) /* else it was suspended, or a stand-in has begun that */
                        disconnected(c, e == -EEXIST ? LINK_TWICE : "the connection to corosync was lost");
        }
        corosync_allow_stand_in(&c->net, true); /* `stop` keeps it from doing anything */
        return NULL;
}

static errint_t corosync_start(struct net *n) {
        struct net_corosync *c = corosync_of(n);

        PRE(!c->started);
        errint_t e = thread_start("corosync", corosync_thread, c, &c->thread);
        c->started = e == 0;
        return e;
}

static void corosync_send_datagram(struct net *n, uint32_t node, uint16_t port, const uint8_t *data) {
        datagrams_send(corosync_of(n)->datagrams, node, port, data);
}

/* False: the thread is stuck in a call to corosync, and will make no further callback. */
static bool join_thread(struct net_corosync *c) {
        do {
                struct timespec until;

                (void)clock_gettime(CLOCK_REALTIME, &until); /* ThreadSanitizer does not know pthread_clockjoin_np */
                until.tv_sec += END_WAIT_MS / 1000;
                if (pthread_timedjoin_np(c->thread, NULL, &until) == 0)
                        return true;
        } while (!callback_relay_close(&c->relay));
        log_warning("corosync is not responding: leaving the cluster without waiting for it");
        (void)pthread_detach(c->thread); /* started once, not joined */
        return false;
}

static void end_thread(struct net_corosync *c, bool leave) {
        if (!c->started)
                return;
        lock(c);
        c->stop = true;
        c->leave = leave;
        c->connected = false;
        unlock(c);
        waker_wake(c->wake_fd);
        if (pthread_equal(pthread_self(), c->thread)) /* from a callback: it ends when that returns; close waits for it */
                return;
        c->abandoned = !join_thread(c);
        c->started = false;
}

static void corosync_suspend(struct net *n, bool on) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        c->suspend_pending = c->suspend_pending || (on && !c->suspended);
        c->suspended = on;
        unlock(c);
        if (on)
                waker_wake(c->wake_fd);
}

static void corosync_set_presence(struct net *n, enum net_presence presence) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        c->suspend_pending = c->suspend_pending || presence == NET_ABSENT;
        c->presence = presence;
        unlock(c);
        waker_wake(c->wake_fd);
}

/* The gate is in use by the callback that blocks. */
static int dispatch_past_gate(struct net_corosync *c) {
        errint_t e = 0;
        unsigned i = 0;

        c->link.handler = &c->relay.target;
        do
                e = link_dispatch(&c->link, i == 0 ? LINK_CPG | LINK_QUORUM : LINK_CPG);
        while (e == 0 && ++i < STAND_IN_BATCH && io_is_readable(c->link.cpg_fd, 0));
        c->link.handler = &c->handler;
        atomic_store(&c->direct_sends, 0);
        return e < 0 ? -ENOTCONN : i == STAND_IN_BATCH;
}

static int stand_in_locked(struct net_corosync *c) {
        bool blocked = false;

        if (!c->link.open || stopping(c))
                return 0;
        (void)corosync_send_some(c, &blocked); /* a lost connection shows below */
        (void)leave_if_asked(c);      /* the next call tries again */
        if (presence_of(c) != NET_ABSENT)
                return dispatch_past_gate(c);
        mark_disconnected(c, STEPPED_OUT);
        corosync_await_direct_send(c);
        link_abandon(&c->link, c->group);
        return 0;
}

static int corosync_stand_in(struct net *n) {
        struct net_corosync *c = corosync_of(n);

        if (pthread_mutex_trylock(&c->link_lock) != 0)
                return 0;
        int result = stand_in_locked(c);
        (void)pthread_mutex_unlock(&c->link_lock);
        return result;
}

static void corosync_leave(struct net *n) {
        end_thread(corosync_of(n), true);
}

static void corosync_close(struct net *n) {
        struct net_corosync *c = corosync_of(n);

        end_thread(c, false);
        if (c->abandoned)
                return;
        corosync_drop_queue(c);
        datagrams_free(c->datagrams);
        cleanup_fdp_(&c->wake_fd);
        cleanup_fdp_(&c->network);
        (void)pthread_mutex_destroy(&c->lock); /* nobody holds them */
        (void)pthread_mutex_destroy(&c->send_lock);
        (void)pthread_mutex_destroy(&c->link_lock);
        free(c);
}

static const struct net_ops corosync_ops = {
        .start = corosync_start,
        .send = corosync_send,
        .send_datagram = corosync_send_datagram,
        .suspend = corosync_suspend,
        .set_presence = corosync_set_presence,
        .allow_stand_in = corosync_allow_stand_in,
        .stand_in = corosync_stand_in,
        .leave = corosync_leave,
        .close = corosync_close,
        .node_id = corosync_node_id,
        .node_name = corosync_node_name,
        .nodelist = corosync_nodelist,
};

struct net *net_corosync_new(const struct net_corosync_config *config, const struct net_handler *handler) {
        struct net_corosync *c = NEW(struct net_corosync);

        PRE(strlen(config->group) > 0 && strlen(config->group) < sizeof c->group);
        c->net.ops = &corosync_ops;
        c->handler = callback_relay_init(&c->relay, handler);
        c->nodes_changed = config->nodes_changed;
        c->nodes_ctx = config->ctx;
        c->network = config->network;
        c->ignores_shutdown = config->ignores_shutdown;
        (void)snprintf(c->group, sizeof c->group, "%s", config->group);
        if (config->direct_port != 0)
                c->datagrams = datagrams_new(config->direct_port, c->group, config->metrics);
        errint_t error = waker_open(&c->wake_fd);
        POST(error == 0);
        c->queue.last = &c->queue.first;
        (void)pthread_mutex_init(&c->lock, NULL); /* default attributes: cannot fail */
        (void)pthread_mutex_init(&c->send_lock, NULL);
        (void)pthread_mutex_init(&c->link_lock, NULL);
        return &c->net;
}

void net_corosync_force_quorum(struct net *n) {
        struct net_corosync *c = corosync_of(n);

        atomic_store(&c->force_quorum, true);
        waker_wake(c->wake_fd);
}

void net_corosync_force_witnesses(struct net *n) {
        struct net_corosync *c = corosync_of(n);

        atomic_store(&c->force_witnesses, true);
        waker_wake(c->wake_fd);
}

int net_corosync_copy_socket(struct net *n, unsigned link) {
        return corosync_of(n)->datagrams ? datagrams_copy_socket(corosync_of(n)->datagrams, link) : -1;
}

void net_corosync_adopt_socket(struct net *n, unsigned link, int fd) {
        if (corosync_of(n)->datagrams)
                datagrams_adopt_socket(corosync_of(n)->datagrams, link, fd);
        else
                cleanup_fdp_(&fd);
}
