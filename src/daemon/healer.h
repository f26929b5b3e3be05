/* healer.h: the daemon's part in healing a damaged member (docs/internals/decisions/0003).
 *
 * The ordinary path:
 * 1. The database opens for rescue, and the mount serves what could be read.
 * 2. The healer allows the machine to heal, unless the node has healed too often or the disk is
 *    too full. The machine waits for a sound source (repl/member/healing.h), fetches the tree,
 *    saves conflict records and takes the tree over in memory.
 * 3. healer_rebuild writes a new database beside the damaged one, reads it back, and exchanges the
 *    two (store/exchange.h).
 * 4. When the node is writable, the healer says so in the cluster log.
 *
 * What can fail:
 * - After a kill before the exchange is committed, the next start finds the damaged files again.
 *   After a later one, it completes the exchange and step 4.
 * - If step 3 fails, the node serves the new tree from memory, read-only, and makes no further
 *   attempt until it is restarted. Attempts are counted on disk, so restarts pause as well.
 *
 * Main thread only, except where noted. The healer borrows what it is given. */
#pragma once

#include "admin/messages.h"
#include "admin/scrubber.h"
#include "engine/engine.h"

struct healer;

struct healer_config {
        struct engine *engine;
        struct messages *messages;
        struct scrubber *scrubber; /* lists the repairs */
        struct store_config store; /* how the new database is to be opened */
        const char *damage; /* what is wrong; NULL: an earlier daemon has exchanged the files */
        uint64_t pause_ms;  /* the option heal_pause */
        int wake;           /* waker of the main loop */
};

struct healer *healer_new(const struct healer_config *config);
void healer_free(struct healer *h); /* after the engine has stopped; NULL is fine */

/* Returns the milliseconds until the next call is due, or -1 for never. NULL is fine. */
int healer_tick(struct healer *h);
/* The engine's hook `rebuild`, on the store's thread. The caller owns the store. */
errint_t healer_rebuild(struct healer *h, const struct engine_rebuild *what, struct store **ret);
