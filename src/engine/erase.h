/* erase.h (private to engine): runs store_erase (store/scrub.h) for engine_erase.
 *
 * The checkpoint that removes the forgotten versions comes first, while operations go on. Nothing
 * is stepped while the files are written anew. The runner alone calls these functions. */
#pragma once

#include "core/op.h"

struct engine;
struct waiter;

/* Begins as zeros. */
struct erase {
        struct waiter *waiters; /* for an erasure that has not begun */
        void (*forgotten)(void *ctx, const struct op *op);
        void *ctx;
};

void erase_applied(struct engine *e, const struct op *op); /* which has succeeded */
bool erase_continue(struct engine *e); /* when a checkpoint could begin; true: an erasure has */
void erase_abandon(struct engine *e, errint_t error);
