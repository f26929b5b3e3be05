/* maintenance.h (private to engine): runs the store's maintenance between checkpoints.
 *
 * A step is a job of the database's thread, like a checkpoint, and only one of them runs at a time.
 * A checkpoint that is due goes first, so it waits for one step at most. The runner alone calls
 * these functions. */
#pragma once

#include "base/base.h"

struct engine;
struct waiter;

/* Begins as zeros. */
struct maintenance {
        struct waiter *waiters; /* for the history to be within its limits */
};

/* When a checkpoint could begin, but none is due: begins a step if the store wants one. */
void maintenance_continue(struct engine *e);
/* No further step will come. */
void maintenance_abandon(struct engine *e);
