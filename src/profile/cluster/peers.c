/* peers.c: see peers.h. */
#include "peers.h"

#include "base/hold.h"
#include "base/log.h"
#include "net/net.h"

#include <glib.h>

static_assert(BULLETIN_MAX <= NET_MESSAGE_MAX, "a bulletin is one message");

struct peers {
        const char *self;
        struct status *status;
        struct logbook *logbook;
        char *group;
        struct net *net;
        bool complained;      /* the transport's thread only */
        pthread_mutex_t lock; /* before those of status and logbook */
        /* All below is protected by lock. */
        uint32_t online[NODELIST_MAX];
        size_t n_online; /* 0: not in the group */
        bool sending;
};

struct peers *peers_new(const char *self, struct status *status, struct logbook *logbook) {
        struct peers *p = NEW(struct peers);

        *p = (struct peers){.self = self, .status = status, .logbook = logbook};
        (void)pthread_mutex_init(&p->lock, NULL);
        return p;
}

void peers_free(struct peers *p) {
        (void)pthread_mutex_destroy(&p->lock);
        g_free(p->group);
        free(p);
}

static void set_idle(struct peers *p) {
        HOLD(&p->lock);
        p->sending = false;
}

/* Returns false if nothing can or needs to be sent now. */
static bool next_bulletin(struct peers *p, struct enc *bulletin) {
        bool filled = false;

        HOLD(&p->lock);
        if (p->n_online > 0 && !p->sending) {
                bulletin_begin(bulletin, p->self);
                size_t empty = bulletin->len;
                logbook_take_unsent(p->logbook, bulletin);
                status_take_unsent(p->status, bulletin);
                p->sending = filled = bulletin->len > empty;
        }
        return filled;
}

void peers_flush(struct peers *p) {
        CLEANUP(enc_done) struct enc bulletin;

        enc_init(&bulletin, BULLETIN_MAX);
        if (!next_bulletin(p, &bulletin))
                return;
        struct iovec iov = {.iov_base = bulletin.data, .iov_len = bulletin.len};
        if (p->net->ops->send(p->net, &iov, 1) < 0)
                set_idle(p); /* disconnected: everything is sent again in the next view */
}

static void take_value(void *ctx, const char *node, const struct status_value *v) {
        struct peers *p = ctx;
        errint_t r = status_set(p->status, node, v);

        if (r < 0)
                log_debug("a status value of another node was dropped: %s", strerror(-r));
}

static void take_entry(void *ctx, const struct log_entry *x) {
        logbook_merge(((struct peers *)ctx)->logbook, x);
}

struct delivery {
        struct peers *peers;
        char sender[NAME_SIZE]; /* its name in corosync.conf; "" if it has none there */
};

/* A host can have another node's name, as one that was made from its image has. */
static void take_delivered_value(void *ctx, const char *claimed, const struct status_value *v) {
        const struct delivery *d = ctx;
        const char *node = d->sender[0] ? d->sender : claimed;

        if (strcmp(node, d->peers->self) != 0)
                take_value(d->peers, node, v);
}

static void take_delivered_entry(void *ctx, const struct log_entry *x) {
        take_entry(((const struct delivery *)ctx)->peers, x);
}

static void on_deliver(void *ctx, struct net_member sender, const void *data, size_t len) {
        struct peers *p = ctx;
        struct delivery delivery = {.peers = p};
        struct bulletin_reader reader = {take_delivered_value, take_delivered_entry, &delivery};

        (void)p->net->ops->node_name(p->net, sender.node, delivery.sender, NAME_SIZE); /* or "" */
        if (sender.node == p->net->ops->node_id(p->net)) {
                set_idle(p);
                peers_flush(p);
        } else if (bulletin_read(data, len, &reader) < 0 && !p->complained) {
                log_warning("node %u sends status values that this version cannot read",
                            sender.node);
                p->complained = true;
        }
}

static void on_view(void *ctx, struct net_ring ring, const struct net_member *members, size_t n) {
        struct peers *p = ctx;

        (void)ring;
        p->complained = false;
        (void)pthread_mutex_lock(&p->lock);
        p->n_online = MIN_OF(n, ARRAY_LEN(p->online));
        for (size_t i = 0; i < p->n_online; i++)
                p->online[i] = members[i].node;
        (void)pthread_mutex_unlock(&p->lock);
        status_resend(p->status);
        logbook_resend(p->logbook);
        peers_flush(p);
}

static void on_quorum(void *ctx, const struct quorum_verdict *quorum) {
        (void)ctx, (void)quorum;
}

static void on_writable(void *ctx) {
        peers_flush(ctx);
}

static void on_closed(void *ctx, const char *reason) {
        struct peers *p = ctx;

        (void)reason; /* the tree's transport logs the same */
        HOLD(&p->lock);
        p->n_online = 0;
        p->sending = false;
}

errint_t peers_start(struct peers *p, const char *tree_group) {
        struct net_handler handler = {.deliver = on_deliver,
                                      .view = on_view,
                                      .quorum = on_quorum,
                                      .writable = on_writable,
                                      .closed = on_closed,
                                      .ctx = p};

        p->group = g_strconcat(tree_group, ".status", NULL);
        /* Everything is sent again in the next view, so a lost tail does no harm here. */
        const struct net_corosync_config config = {
                .group = p->group, .network = -1, .ignores_shutdown = true};
        p->net = net_corosync_new(&config, &handler);
        return p->net->ops->start(p->net);
}

void peers_stop(struct peers *p) {
        if (!p->net)
                return;
        p->net->ops->leave(p->net);
        p->net->ops->close(p->net);
        p->net = NULL;
        on_closed(p, "");
}

bool peers_online(struct peers *p, uint32_t node) {
        bool found = false;

        HOLD(&p->lock);
        for (size_t i = 0; i < p->n_online; i++)
                found = found || p->online[i] == node;
        return found;
}

void peers_load(struct peers *p, struct dec *d) {
        struct bulletin_reader reader = {take_value, take_entry, p};

        while (!d->err && dec_left(d) > 0) {
                size_t len = 0;
                const uint8_t *bulletin = dec_bytes(d, BULLETIN_MAX, &len);
                if (!d->err && bulletin_read(bulletin, len, &reader) < 0)
                        dec_fail(d);
        }
}
