/* callback_gate.c: see callback_gate.h. */
#include "callback_gate.h"

#include "base/disk_wait.h"

#include <stdatomic.h>

enum { GATE_OPEN, GATE_IN_USE, GATE_CLOSED };

static bool change_if_open(struct callback_gate *gate, int state) {
        int open = GATE_OPEN;

        return atomic_compare_exchange_strong(&gate->state, &open, state);
}

static void on_deliver(void *ctx, struct net_member sender, const void *data, size_t len) {
        struct callback_gate *gate = ctx;

        if (!change_if_open(gate, GATE_IN_USE))
                return;
        const bool avoided = disk_wait_is_avoided();
        disk_wait_avoid(false);
        gate->target.deliver(gate->target.ctx, sender, data, len);
        disk_wait_avoid(avoided);
        atomic_store(&gate->state, GATE_OPEN);
}

static void on_view(void *ctx, struct net_ring ring, const struct net_member *members, size_t n) {
        struct callback_gate *gate = ctx;

        if (!change_if_open(gate, GATE_IN_USE))
                return;
        gate->target.view(gate->target.ctx, ring, members, n);
        atomic_store(&gate->state, GATE_OPEN);
}

static void on_quorum(void *ctx, const struct quorum_verdict *q) {
        struct callback_gate *gate = ctx;

        if (!change_if_open(gate, GATE_IN_USE))
                return;
        gate->target.quorum(gate->target.ctx, q);
        atomic_store(&gate->state, GATE_OPEN);
}

static void on_writable(void *ctx) {
        struct callback_gate *gate = ctx;

        if (!change_if_open(gate, GATE_IN_USE))
                return;
        gate->target.writable(gate->target.ctx);
        atomic_store(&gate->state, GATE_OPEN);
}

static void on_closed(void *ctx, const char *reason) {
        struct callback_gate *gate = ctx;

        if (!change_if_open(gate, GATE_IN_USE))
                return;
        gate->target.closed(gate->target.ctx, reason);
        atomic_store(&gate->state, GATE_OPEN);
}

struct net_handler callback_gate_init(struct callback_gate *gate,
                                      const struct net_handler *target) {
        gate->target = *target;
        atomic_init(&gate->state, GATE_OPEN);
        return (struct net_handler){.deliver = on_deliver,
                                    .view = on_view,
                                    .quorum = on_quorum,
                                    .writable = on_writable,
                                    .closed = on_closed,
                                    .ctx = gate};
}

bool callback_gate_close(struct callback_gate *gate) {
        return change_if_open(gate, GATE_CLOSED);
}
