/* callback_relay.c: see callback_relay.h. */
#include "callback_relay.h"

#include "base/disk_wait.h"

#include <stdatomic.h>

enum { RELAY_OPEN, RELAY_IN_USE, RELAY_CLOSED };

static bool change_if_open(struct callback_relay *relay, int state) {
        int open = RELAY_OPEN;

        return atomic_compare_exchange_strong(&relay->state, &open, state);
}

static void on_deliver(void *ctx, struct net_member sender, const void *data, size_t len) {
        struct callback_relay *relay = ctx;

        if (!change_if_open(relay, RELAY_IN_USE))
                return;
        const bool avoided = disk_wait_is_avoided();
        disk_wait_avoid(false);
        relay->target.deliver(relay->target.ctx, sender, data, len);
        disk_wait_avoid(avoided);
        atomic_store(&relay->state, RELAY_OPEN);
}

static void on_view(void *ctx, struct net_ring ring, const struct net_member *members, size_t n) {
        struct callback_relay *relay = ctx;

        if (!change_if_open(relay, RELAY_IN_USE))
                return;
        relay->target.view(relay->target.ctx, ring, members, n);
        atomic_store(&relay->state, RELAY_OPEN);
}

static void on_quorum(void *ctx, const struct quorum_verdict *q) {
        struct callback_relay *relay = ctx;

        if (!change_if_open(relay, RELAY_IN_USE))
                return;
        relay->target.quorum(relay->target.ctx, q);
        atomic_store(&relay->state, RELAY_OPEN);
}

static void on_writable(void *ctx) {
        struct callback_relay *relay = ctx;

        if (!change_if_open(relay, RELAY_IN_USE))
                return;
        relay->target.writable(relay->target.ctx);
        atomic_store(&relay->state, RELAY_OPEN);
}

static void on_closed(void *ctx, const char *reason) {
        struct callback_relay *relay = ctx;

        if (!change_if_open(relay, RELAY_IN_USE))
                return;
        relay->target.closed(relay->target.ctx, reason);
        atomic_store(&relay->state, RELAY_OPEN);
}

struct net_handler callback_relay_init(struct callback_relay *relay,
                                       const struct net_handler *target) {
        relay->target = *target;
        atomic_init(&relay->state, RELAY_OPEN);
        return (struct net_handler){.deliver = on_deliver,
                                    .view = on_view,
                                    .quorum = on_quorum,
                                    .writable = on_writable,
                                    .closed = on_closed,
                                    .ctx = relay};
}

bool callback_relay_close(struct callback_relay *relay) {
        return change_if_open(relay, RELAY_CLOSED);
}
