/* erase.h (private to engine): runs store_erase (store/scrub.h) for engine_erase.
 *
 * The checkpoint that removes the forgotten versions comes first, and then the draft of the new
 * files. Operations go on during both, but nothing is stepped while the files are exchanged. If the
 * store has other work that cannot wait for that, the draft is discarded, and the next one is made
 * while nothing is stepped. The runner alone calls these functions. */
#pragma once

#include "core/history_settings.h"
#include "core/op.h"

struct engine;
struct waiter;

/* Begins as zeros. */
struct erase {
        struct waiter *waiters; /* for an erasure that has not begun */
        char request[HISTORY_FORGET_TEXT];
        bool has_drafted; /* for that request */
        void (*forgotten)(void *ctx, const struct op *op);
        void *ctx;
};

void erase_applied(struct engine *e, const struct op *op); /* which has succeeded */
bool erase_continue(struct engine *e); /* when a checkpoint could begin; true: an erasure has */
void erase_abandon(struct engine *e, errint_t error);
