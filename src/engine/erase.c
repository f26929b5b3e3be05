/* erase.c: see erase.h. */
#include "engine/scrub.h"
#include "engine_internal.h"

#include "base/hold.h"
#include "core/history_settings.h"

#include <malloc.h>
#include <string.h>

void engine_watch_forgets(struct engine *e, void (*forgotten)(void *ctx, const struct op *op),
                          void *ctx) {
        PRE(!e->started);
        e->erase.forgotten = forgotten;
        e->erase.ctx = ctx;
}

void engine_cluster_id(struct engine *e, uint8_t ret[CLUSTER_ID_SIZE]) {
        struct repl_status status;

        HOLD(&e->repl_lock);
        repl_status(e->repl, &status);
        memcpy(ret, status.cluster_id, CLUSTER_ID_SIZE);
}

void erase_applied(struct engine *e, const struct op *op) {
        const size_t len = strlen(HISTORY_FORGET_NAME);

        if (op->kind == OP_SETTING && e->erase.forgotten && op->setting.name.len == len &&
            memcmp(op->setting.name.text, HISTORY_FORGET_NAME, len) == 0)
                e->erase.forgotten(e->erase.ctx, op);
}

static errint_t erase_run(struct engine *e, struct store_job *job) {
        (void)job;
        engine_trace(e, "erasure: begins");
        errint_t r = store_erase(e->config.store);
        engine_trace(e, "erasure: ended: %d", r);
        (void)malloc_trim(0); /* as after a checkpoint */
        return r;
}

static void erase_done(struct engine *e, struct store_job *job, errint_t error) {
        if (error == 0)
                engine_checkpointed(e, job->seq);
        else if (engine_is_damaged(e))
                engine_trouble(e, error, "erasing");
        waiters_done(job->waiters, error);
        free(job);
}

bool erase_continue(struct engine *e) {
        if (!e->erase.waiters)
                return false;
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = erase_run,
                                  .done = erase_done,
                                  .place = JOB_ALONE,
                                  .exclusive = true,
                                  .is_database_work = true,
                                  .seq = e->shared->pos.seq};
        job->waiters = steal_pointer(&e->erase.waiters);
        engine_job_start(e, job);
        return true;
}

void erase_abandon(struct engine *e, errint_t error) {
        waiters_done(steal_pointer(&e->erase.waiters), error);
}

struct erase_call {
        struct engine *engine;
        struct waiter *waiter;
};

/* After a success, this is called by the runner, which settles before it ends. */
static void checkpoint_done(void *ctx, errint_t error) {
        cleanup_free struct erase_call *call = ctx;
        struct engine *e = call->engine;

        if (error == 0 && (!e->repair || e->config.read_only_reason))
                error = -EROFS;
        if (error < 0) {
                waiters_done(call->waiter, error);
                return;
        }
        call->waiter->next = e->erase.waiters;
        e->erase.waiters = call->waiter;
}

void engine_erase(struct engine *e, uint64_t seq, void (*done)(void *ctx, errint_t error),
                  void *ctx) {
        struct erase_call *call = NEW(struct erase_call);

        *call = (struct erase_call){e, waiter_new(done, ctx)};
        engine_checkpoint_up_to(e, seq, checkpoint_done, call);
}
