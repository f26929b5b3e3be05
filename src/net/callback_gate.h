/* callback_gate.h (private to net): passes a transport's callbacks on until it is closed.
 *
 * corosync's libraries wait without a limit for a corosync that is stopped or hangs. The thread in
 * such a call cannot be joined, and must not call the daemon when it returns later. Callbacks come
 * from that one thread; any other thread may close the gate. */
#pragma once

#include "net/net.h"

struct callback_gate {
        struct net_handler target;
        _Atomic int state;
};

/* Returns the handler that the transport is to call. It points to the gate. */
struct net_handler callback_gate_init(struct callback_gate *gate, const struct net_handler *target);
/* Returns false, and leaves the gate open, while a callback is running. */
bool callback_gate_close(struct callback_gate *gate);
