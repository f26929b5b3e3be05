/* maintenance.c: see maintenance.h. */
#include "engine_internal.h"

#include <malloc.h>

static enum store_maintenance wanted(const struct engine *e) {
        const struct store *store = e->config.store;

        return store->ops->wants_maintenance ? store->ops->wants_maintenance(store)
                                             : MAINTENANCE_NONE;
}

static void answer_if_within_limits(struct engine *e) {
        if (wanted(e) != MAINTENANCE_OVER_LIMIT)
                waiters_done(steal_pointer(&e->maintenance.waiters), 0);
}

static errint_t step_run(struct engine *e, struct store_job *job) {
        errint_t r = e->config.store->ops->maintain(e->config.store);

        (void)job;
        (void)malloc_trim(0); /* as after a checkpoint */
        return r;
}

static void step_done(struct engine *e, struct store_job *job, errint_t error) {
        free(job);
        if (error < 0)
                waiters_done(steal_pointer(&e->maintenance.waiters), error);
        if (engine_is_damaged(e))
                engine_trouble(e, -ESTALE, "pruning the history");
        answer_if_within_limits(e);
        engine_settle(e);
}

static bool is_ending(struct engine *e) {
        engine_lock(e);
        const bool ending = e->ending;
        engine_unlock(e);
        return ending;
}

void maintenance_continue(struct engine *e) {
        answer_if_within_limits(e);
        if (wanted(e) == MAINTENANCE_NONE || is_ending(e))
                return;
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = step_run,
                                  .done = step_done,
                                  .place = JOB_BESIDE_FLUSHES,
                                  .is_database_work = true};
        engine_job_start(e, job);
}

void maintenance_abandon(struct engine *e) {
        waiters_done(steal_pointer(&e->maintenance.waiters), -EROFS);
}

struct pruning_call {
        struct engine *engine;
        struct waiter *waiter;
        bool (*gives_up)(void *ctx);
};

static bool call_gives_up(void *ctx) {
        const struct pruning_call *call = ctx;

        return call->gives_up(call->waiter->ctx);
}

/* After a success, this is called by the runner. */
static void checkpoint_done(void *ctx, errint_t error) {
        cleanup_free struct pruning_call *call = ctx;
        struct engine *e = call->engine;

        if (error < 0) {
                waiters_done(call->waiter, error);
                return;
        }
        call->waiter->next = e->maintenance.waiters;
        e->maintenance.waiters = call->waiter;
        answer_if_within_limits(e);
}

void engine_checkpoint_and_prune(struct engine *e, bool (*gives_up)(void *ctx),
                                 void (*done)(void *ctx, errint_t error), void *ctx) {
        struct pruning_call *call = NEW(struct pruning_call);

        *call = (struct pruning_call){e, waiter_new(done, ctx), gives_up};
        engine_try_checkpoint(e, call_gives_up, checkpoint_done, call);
}
