/* corosync_send.c: see corosync_send.h. */
#include "corosync_private.h"

#include "base/waker.h"

#include <string.h>

#define QUEUE_BYTES_MAX (16u << 20) /* net_send refuses above; repl's window keeps well below */
#define QUEUE_BYTES_LOW (QUEUE_BYTES_MAX / 2)
#define SEND_BATCH      32u /* messages between two looks at what was delivered */
/* Direct sends since the last delivery: libqb spins once a stopped corosync's socket is full. */
#define DIRECT_MAX 32u

struct message {
        struct message *next;
        size_t len;
        uint8_t data[] COUNTED_BY(len);
};

/* Never waits. False: the message must be queued; the thread then deals with whatever error there
 * is. */
static bool send_directly(struct net_corosync *c, const struct iovec *iov, int n_iov) {
        if (n_iov > LINK_IOV_MAX || pthread_mutex_trylock(&c->send_lock) != 0)
                return false;
        lock(c);
        bool idle = c->connected && !c->stop && !c->queue.first;
        unlock(c);
        bool sent = idle && atomic_fetch_add(&c->direct_sends, 1) < DIRECT_MAX &&
                    link_send(&c->link, iov, (unsigned)n_iov) == 0;
        (void)pthread_mutex_unlock(&c->send_lock);
        return sent;
}

errint_t corosync_send(struct net *n, const struct iovec *iov, int n_iov) {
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
        if (!c->connected || c->queue.bytes + len > QUEUE_BYTES_MAX) {
                errint_t e = c->connected ? -EAGAIN : -ENOTCONN;

                c->queue.want_writable |= c->connected;
                unlock(c);
                free(m);
                return e;
        }
        was_empty = c->queue.first == NULL;
        *c->queue.last = m;
        c->queue.last = &m->next;
        c->queue.bytes += len;
        unlock(c);
        /* That one looks before it sleeps. */
        if (was_empty && !pthread_equal(pthread_self(), c->thread))
                waker_wake(c->wake_fd);
        return 0;
}

/* --- the thread */

bool corosync_has_queued(struct net_corosync *c) {
        bool queued;

        lock(c);
        queued = c->queue.first != NULL;
        unlock(c);
        return queued;
}

errint_t corosync_send_some(struct net_corosync *c, bool *ret_blocked) {
        *ret_blocked = false;
        for (unsigned i = 0; i < SEND_BATCH; i++) {
                struct message *m;
                struct iovec iov;
                errint_t e;

                lock(c);
                m = c->queue.first;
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
                c->queue.first = m->next;
                if (!c->queue.first)
                        c->queue.last = &c->queue.first;
                c->queue.bytes -= m->len;
                unlock(c);
                free(m);
        }
        return 0;
}

void corosync_tell_writable(struct net_corosync *c) {
        bool tell;

        lock(c);
        tell = c->queue.want_writable && c->queue.bytes <= QUEUE_BYTES_LOW;
        if (tell)
                c->queue.want_writable = false;
        unlock(c);
        if (tell)
                c->handler.writable(c->handler.ctx);
}

void corosync_drop_queue(struct net_corosync *c) {
        while (c->queue.first) {
                struct message *m = c->queue.first;

                c->queue.first = m->next;
                free(m);
        }
        c->queue.last = &c->queue.first;
        c->queue.bytes = 0;
}

void corosync_await_direct_send(struct net_corosync *c) {
        (void)pthread_mutex_lock(&c->send_lock);
        (void)pthread_mutex_unlock(&c->send_lock);
}
