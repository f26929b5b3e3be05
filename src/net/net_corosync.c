/* net_corosync.c: the transport over corosync. One thread owns the connection: it connects, dispatches, sends what net_send queued, and
 * connects again when corosync went away. While the queue is empty, net_send hands its message to corosync itself, which saves waking
 * that thread. Everything else only touches the queue and the copy of what is known, under one lock. While a callback keeps the
 * thread waiting for the disk, another one may stand in for it. */
#include "callback_gate.h"
#include "corosync_link.h"
#include "datagrams.h"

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

#define QUEUE_BYTES_MAX (16u << 20) /* net_send refuses above; repl's window keeps well below */
#define QUEUE_BYTES_LOW (QUEUE_BYTES_MAX / 2)
#define RECONNECT_MS    200
#define RECOUNT_MS      250  /* votes can change without a notice: see corosync_votes.h */
#define STEADY_MS       3000 /* between recounts while the votes are steady */
#define SETTLE_MS       5000 /* after a notice or a reload, the votes do not count as steady */
#define RETRY_MS        2    /* after TRY_AGAIN: corosync gives no notice when it takes messages again */
#define END_WAIT_MS     3000 /* for the thread to end; closing takes libqb two seconds when corosync was killed */
#define SEND_BATCH      32u  /* messages between two looks at what was delivered */
#define DIRECT_MAX      32u  /* direct sends since the last delivery: libqb spins once a stopped corosync's socket is full */
#define STAND_IN_BATCH  256u /* events per call */
#define STEPPED_OUT     "this node left the group when its disk hung, and rejoins once the disk keeps up"

struct message {
        struct message *next;
        size_t len;
        uint8_t data[];
};

struct net_corosync {
        struct net net;
        struct callback_gate gate;
        struct net_handler handler; /* through the gate */
        char group[CPG_MAX_NAME_LENGTH];
        pthread_t thread;
        bool started, abandoned; /* abandoned: the thread did not end, and keeps this struct */
        int wake_fd, network;
        bool ignores_shutdown;
        _Atomic bool force_quorum, witnesses_changed;
        struct corosync_link link; /* the thread's own, but for link_send while `connected` */
        pthread_mutex_t link_lock; /* makes it so: held by the thread unless it allows a stand-in; taken before send_lock */
        pthread_mutex_t send_lock; /* serializes link_send, and keeps the link open for it; taken before `lock` */
        _Atomic unsigned direct_sends;
        struct datagrams *datagrams; /* NULL without direct_port */
        bool datagrams_stale;        /* the thread's own */
        uint32_t votes_as_witness;   /* likewise: what the partner counts for this node while its daemon is away */

        pthread_mutex_t lock; /* guards what follows */
        struct message *first, **last;
        size_t queued_bytes;
        bool connected, want_writable, stop, leave;
        bool suspended, suspend_pending; /* pending: the thread has not acted on it yet */
        enum net_presence presence;
        uint32_t node;
        struct net_cluster_info info;
        struct net_nodelist nodelist;
        struct witnesses witnesses;
        void (*nodes_changed)(void *ctx);
        void *nodes_ctx;
};

/* A default mutex used rightly does not fail. */
static void lock(struct net_corosync *c) {
        (void)pthread_mutex_lock(&c->lock);
}
static void unlock(struct net_corosync *c) {
        (void)pthread_mutex_unlock(&c->lock);
}

static struct net_corosync *corosync_of(struct net *n) {
        return CONTAINER_OF(n, struct net_corosync, net);
}

static void drop_queue(struct net_corosync *c) { /* lock held */
        while (c->first) {
                struct message *m = c->first;

                c->first = m->next;
                free(m);
        }
        c->last = &c->first;
        c->queued_bytes = 0;
}

static void refresh_info(struct net_corosync *c) {
        const struct net_quorum *q = &c->link.votes.verdict;
        struct net_cluster_info info = {.connected = true,
                                        .quorate = q->quorate,
                                        .node_votes = q->node_votes,
                                        .total_votes = q->total_votes,
                                        .quorum_votes = q->quorum_votes,
                                        .expected_votes = q->expected_votes,
                                        .weak = q->weak_reason && q->weak_reason[0],
                                        .has_witnesses = q->has_witnesses,
                                        .overridden = votes_are_overridden(&c->link.votes),
                                        .lowered = q->lowered,
                                        .two_node = q->two_node,
                                        .weak_reason = q->weak_reason};

        c->link.info_new = false;
        c->votes_as_witness = q->partner != 0 ? q->node_votes : 0;
        c->datagrams_stale = true;
        link_read_info(&c->link, &info);
        lock(c);
        c->info = info;
        c->nodelist = c->link.nodelist;
        for (struct net_node *n = c->nodelist.node; n < c->nodelist.node + c->nodelist.n; n++) {
                n->in_ring = false;
                for (size_t i = 0; i < q->n_nodes; i++)
                        n->in_ring |= q->nodes[i] == n->id;
        }
        unlock(c);
        if (c->nodes_changed)
                c->nodes_changed(c->nodes_ctx);
}

static void corosync_allow_stand_in(struct net *n, bool on) {
        struct net_corosync *c = corosync_of(n);

        (void)(on ? pthread_mutex_unlock(&c->link_lock) : pthread_mutex_lock(&c->link_lock));
}

static bool connect_once(struct net_corosync *c) {
        char reason[sizeof c->info.problem] = "";
        bool news;

        if (link_open(&c->link, c->group, &c->handler, c->ignores_shutdown ? -1 : c->wake_fd, reason, sizeof reason) < 0) {
                lock(c);
                news = strcmp(c->info.problem, reason) != 0;
                (void)memcpy(c->info.problem, reason, sizeof reason);
                unlock(c);
                if (news)
                        log_warning("not connected to the cluster: %s; trying again", reason);
                return false;
        }
        refresh_info(c);
        lock(c);
        c->node = c->link.node;
        c->connected = true;
        unlock(c);
        if (c->nodes_changed)
                c->nodes_changed(c->nodes_ctx);
        const struct net_cluster_info info = c->info;
        const bool has_watch = c->link.shutdown != NULL;
        corosync_allow_stand_in(&c->net, true); /* the log may be on a disk that hangs */
        log_info("connected to corosync as node %u of cluster \"%s\"", c->node, info.cluster_name);
        if (!has_watch && !c->ignores_shutdown)
                log_warning("cannot follow corosync's shutdown, so restarting it may cost locks; check that /dev/shm has free space");
        corosync_allow_stand_in(&c->net, false);
        return true;
}

/* Call it after clearing `connected`: from then on, no other thread uses the link. */
static void await_direct_send(struct net_corosync *c) {
        (void)pthread_mutex_lock(&c->send_lock);
        (void)pthread_mutex_unlock(&c->send_lock);
}

static void mark_disconnected(struct net_corosync *c, const char *reason) {
        lock(c);
        c->connected = false;
        c->info.connected = false;
        c->info.total_votes = 0;
        (void)snprintf(c->info.problem, sizeof c->info.problem, "%s", reason);
        drop_queue(c);
        c->want_writable = false;
        unlock(c);
}

static void disconnected(struct net_corosync *c, const char *reason) {
        mark_disconnected(c, reason);
        c->handler.closed(c->handler.ctx, reason); /* first: to close takes libqb two seconds when corosync was killed */
        await_direct_send(c);
        link_close(&c->link);
}

/* Sends from the head of the queue. ret_blocked: corosync refused one for now. */
static errint_t send_some(struct net_corosync *c, bool *ret_blocked) {
        *ret_blocked = false;
        for (unsigned i = 0; i < SEND_BATCH; i++) {
                struct message *m;
                struct iovec iov;
                errint_t e;

                lock(c);
                m = c->first;
                unlock(c);
                if (!m)
                        return 0;
                iov = (struct iovec){.iov_base = m->data, .iov_len = m->len};
                (void)pthread_mutex_lock(&c->send_lock);
                e = link_send(&c->link, &iov, 1);
                (void)pthread_mutex_unlock(&c->send_lock);
                if (e == -EAGAIN) {
                        *ret_blocked = true;
                        return 0;
                }
                if (e < 0)
                        return e;
                lock(c);
                c->first = m->next;
                if (!c->first)
                        c->last = &c->first;
                c->queued_bytes -= m->len;
                unlock(c);
                free(m);
        }
        return 0;
}

static void tell_writable(struct net_corosync *c) {
        bool tell;

        lock(c);
        tell = c->want_writable && c->queued_bytes <= QUEUE_BYTES_LOW;
        if (tell)
                c->want_writable = false;
        unlock(c);
        if (tell)
                c->handler.writable(c->handler.ctx);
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

static bool has_queued(struct net_corosync *c) {
        bool queued;

        lock(c);
        queued = c->first != NULL;
        unlock(c);
        return queued;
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

static void follow_witnesses(struct net_corosync *c) {
        lock(c);
        c->link.votes.witnesses = c->witnesses;
        unlock(c);
        c->link.votes.settled = false; /* so they are counted again */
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
        follow_witnesses(c);
        for (;;) {
                int parts = await_parts(c, epoll, blocked ? RETRY_MS : has_queued(c) ? 0 : sleep_ms);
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
                if (atomic_exchange(&c->witnesses_changed, false)) {
                        follow_witnesses(c);
                        recounts.last_ms = 0; /* now: a member that lacks votes ceases to be a survivor */
                }
                sleep_ms = recount_if_due(&c->link, &recounts);
                if (sleep_ms < 0)
                        return sleep_ms;
                if (c->link.info_new)
                        refresh_info(c);
                e = send_some(c, &blocked);
                if (e < 0)
                        return e;
                blocked |= leave_if_asked(c);
                tell_writable(c);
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
                        await_direct_send(c);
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

/* Never waits. False: the message must be queued; the thread then deals with whatever error there is. */
static bool send_directly(struct net_corosync *c, const struct iovec *iov, int n_iov) {
        if (n_iov > LINK_IOV_MAX || pthread_mutex_trylock(&c->send_lock) != 0)
                return false;
        lock(c);
        bool idle = c->connected && !c->stop && !c->first;
        unlock(c);
        bool sent = idle && atomic_fetch_add(&c->direct_sends, 1) < DIRECT_MAX && link_send(&c->link, iov, (unsigned)n_iov) == 0;
        (void)pthread_mutex_unlock(&c->send_lock);
        return sent;
}

static errint_t corosync_send(struct net *n, const struct iovec *iov, int n_iov) {
        struct net_corosync *c = corosync_of(n);
        struct message *m;
        size_t len = 0, at = 0;
        bool was_empty;

        for (int i = 0; i < n_iov; i++)
                len += iov[i].iov_len;
        if (len == 0 || len > NET_MESSAGE_MAX)
                return -EMSGSIZE;
        if (send_directly(c, iov, n_iov))
                return 0;
        m = xmalloc(sizeof *m + len);
        m->next = NULL;
        m->len = len;
        for (int i = 0; i < n_iov; i++) {
                if (iov[i].iov_len > 0)
                        memcpy(m->data + at, iov[i].iov_base, iov[i].iov_len);
                at += iov[i].iov_len;
        }
        lock(c);
        if (!c->connected || c->queued_bytes + len > QUEUE_BYTES_MAX) {
                errint_t e = c->connected ? -EAGAIN : -ENOTCONN;

                c->want_writable |= c->connected;
                unlock(c);
                free(m);
                return e;
        }
        was_empty = c->first == NULL;
        *c->last = m;
        c->last = &m->next;
        c->queued_bytes += len;
        unlock(c);
        if (was_empty && !pthread_equal(pthread_self(), c->thread)) /* that one looks before it sleeps */
                waker_wake(c->wake_fd);
        return 0;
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
        } while (!callback_gate_close(&c->gate));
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

        c->link.handler = &c->gate.target;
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
        (void)send_some(c, &blocked); /* a lost connection shows below */
        (void)leave_if_asked(c);      /* the next call tries again */
        if (presence_of(c) != NET_ABSENT)
                return dispatch_past_gate(c);
        mark_disconnected(c, STEPPED_OUT);
        await_direct_send(c);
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
        drop_queue(c);
        datagrams_free(c->datagrams);
        cleanup_fdp_(&c->wake_fd);
        cleanup_fdp_(&c->network);
        (void)pthread_mutex_destroy(&c->lock); /* nobody holds them */
        (void)pthread_mutex_destroy(&c->send_lock);
        (void)pthread_mutex_destroy(&c->link_lock);
        free(c);
}

static uint32_t corosync_node_id(struct net *n) {
        struct net_corosync *c = corosync_of(n);
        uint32_t node;

        lock(c);
        node = c->node;
        unlock(c);
        return node;
}

static errint_t corosync_node_name(struct net *n, uint32_t node, char *buf, size_t size) {
        struct net_corosync *c = corosync_of(n);
        errint_t e = -ENOENT;

        lock(c);
        for (size_t i = 0; i < c->nodelist.n; i++)
                if (c->nodelist.node[i].id == node && c->nodelist.node[i].name[0] != '\0') {
                        (void)snprintf(buf, size, "%s", c->nodelist.node[i].name);
                        e = 0;
                }
        unlock(c);
        return e;
}

static errint_t corosync_nodelist(struct net *n, struct net_nodelist *ret) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        bool connected = c->connected;
        if (connected)
                *ret = c->nodelist;
        for (size_t i = 0; connected && i < ret->n; i++)
                ret->node[i].foreign = net_ids_has(&c->witnesses.foreign, ret->node[i].id);
        unlock(c);
        return connected ? 0 : -ENOTCONN;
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
        c->handler = callback_gate_init(&c->gate, handler);
        c->nodes_changed = config->nodes_changed;
        c->nodes_ctx = config->ctx;
        c->network = config->network;
        c->ignores_shutdown = config->ignores_shutdown;
        (void)snprintf(c->group, sizeof c->group, "%s", config->group);
        if (config->direct_port != 0)
                c->datagrams = datagrams_new(config->direct_port, c->group, config->metrics);
        errint_t error = waker_open(&c->wake_fd);
        POST(error == 0);
        c->last = &c->first;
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

void net_corosync_set_witnesses(struct net *n, const struct witnesses *w) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        if (c->witnesses.enabled != w->enabled || c->witnesses.empty != w->empty ||
            memcmp(&c->witnesses.treeless, &w->treeless, sizeof(w->treeless)) != 0 ||
            memcmp(&c->witnesses.foreign, &w->foreign, sizeof(w->foreign)) != 0) {
                c->witnesses = *w;
                atomic_store(&c->witnesses_changed, true);
                waker_wake(c->wake_fd);
        }
        unlock(c);
}

void net_corosync_info(struct net *n, struct net_cluster_info *ret) {
        struct net_corosync *c = corosync_of(n);

        lock(c);
        *ret = c->info;
        ret->stepped_out = !c->info.connected && c->presence != NET_PRESENT;
        unlock(c);
        if (c->datagrams)
                datagrams_problem(c->datagrams, ret->direct_problem, sizeof(ret->direct_problem));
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
