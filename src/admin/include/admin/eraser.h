/* eraser.h: erases from this node's files what `coterie history forget` has removed, and tells the
 * other nodes how far it is.
 *
 * The last request is a setting, and the store knows after which request its files were written.
 * Whenever the two differ, the files are written anew (store_erase). That covers a request that has
 * just come, one that the node has missed, one that a kill has interrupted, and one that an older
 * version has applied. After a failure it is tried again, with growing pauses.
 *
 * The runner of services then erases its own copies: the eraser wakes it, and it asks for the
 * requests and answers (ctl/history_protocol.h). The outcome is published as a node status value.
 *
 * Any thread may call, except where noted. The object borrows what it is given, and must outlive
 * the engine. */
#pragma once

#include "admin/cluster.h"
#include "admin/nodekeys.h"
#include "core/history_settings.h"

#include <glib.h>

struct eraser;
struct eraser_config {
        const struct cluster *cluster; /* its engine is not started yet */
        struct shared_state *state;
        struct nodekeys *nodekeys;
        struct audit *audit;
        const char *run_dir;
        /* Patterns for glob(3) of further old databases, which stay. NULL ends it, or is none. */
        const char *const *old_copies;
        int wake; /* waker_wake makes the main thread call eraser_tick */
};

struct eraser *eraser_new(const struct eraser_config *config);
void eraser_free(struct eraser *x);
/* Main thread only. Returns the milliseconds until the next call, or -1. */
int eraser_tick(struct eraser *x);
bool eraser_command(struct eraser *x, struct ctl_call *c); /* false: it is another request */
bool eraser_forget(struct eraser *x, struct ctl_call *c);  /* likewise; it needs a tree */
/* Under the state's write lock, when a state transfer has replaced the tree. Returns the requests
 * that the node has missed, as struct forget_request (store/replaced.h). The caller frees them. */
GArray *eraser_replaced(struct eraser *x, const struct tree *old, const struct tree *now);
