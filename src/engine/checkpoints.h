/* checkpoints.h (private to engine): when a checkpoint begins, and who waits for it.
 *
 * The runner captures the state, and the store writes it in a job. An ordinary checkpoint runs on
 * the database's thread. It may take long, or wait for a reader of the history or for a scrub;
 * flushes, epochs and catching up need only the log, and go on meanwhile. A rescue (trouble.h) runs
 * while nothing is stepped.
 *
 * A refresh (store/whole.h) takes its turn with the checkpoints, and may become one. A checkpoint
 * that would tear what another program is reading is postponed, and its waiters go on waiting.
 *
 * The runner alone calls these functions. Other threads use engine_checkpoint. */
#pragma once

#include "engine/engine.h"

struct waiter;

/* The runner's own. */
struct checkpoints {
        uint64_t seq;           /* what the database has; UINT64_MAX: not known */
        struct waiter *waiters; /* for a checkpoint that has not begun */
        enum refresh_wish refresh_wanted, last_refresh;
        bool postponed; /* for a reader of the database, until the engine's next retry */
        bool reader_told;
};

/* Only if engine_may_checkpoint. The rescue of a damaged store becomes a repair. */
void checkpoints_start(struct engine *e, enum store_checkpoint_kind kind);
/* Begins a checkpoint if one is due, and otherwise a refresh or a step of maintenance. */
void checkpoints_settle(struct engine *e);
/* The database has everything up to seq. */
void engine_checkpointed(struct engine *e, uint64_t seq);
