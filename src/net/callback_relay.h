/* callback_relay.h (private to net): passes a transport's callbacks on until it is closed.
 *
 * corosync's libraries wait without a limit for a corosync that is stopped or hangs. The thread in
 * such a call cannot be joined, and must not call the daemon when it returns later. Callbacks come
 * from that one thread; any other thread may close the relay. */
#pragma once

#include "net/net.h"

struct callback_relay {
        struct net_handler target;
        _Atomic int state;
};

/* Returns the handler that the transport is to call. It points to the relay. */
struct net_handler callback_relay_init(struct callback_relay *relay,
                                       const struct net_handler *target);
/* Returns false, and leaves the relay open, while a callback is running. */
bool callback_relay_close(struct callback_relay *relay);
