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
        errint_t r = store_erase(e->config.store, e->erase.request);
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

static void start_exchange(struct engine *e, struct waiter *waiters) {
        struct store_job *job = NEW(struct store_job);

        *job = (struct store_job){.run = erase_run,
                                  .done = erase_done,
                                  .place = JOB_ALONE,
                                  .exclusive = true,
                                  .is_database_work = true,
                                  .seq = e->shared->pos.seq,
                                  .waiters = waiters};
        engine_write_out(e);
        engine_job_start(e, job);
}

static void start_beside(struct engine *e, struct store_job like) {
        struct store_job *job = NEW(struct store_job);

        *job = like;
        job->place = JOB_BESIDE_FLUSHES;
        job->is_database_work = true;
        engine_job_start(e, job);
}

static errint_t discard_run(struct engine *e, struct store_job *job) {
        (void)job;
        store_erase_discard(e->config.store);
        return 0;
}

static void discard_done(struct engine *e, struct store_job *job, errint_t error) {
        (void)error;
        e->erase.waiters = job->waiters;
        if (atomic_load(&e->failed))
                erase_abandon(e, -EROFS);
        free(job);
}

static errint_t draft_run(struct engine *e, struct store_job *job) {
        (void)job;
        engine_trace(e, "erasure: the draft begins");
        errint_t r = store_erase_draft(e->config.store, e->erase.request);
        engine_trace(e, "erasure: the draft has ended: %d", r);
        (void)malloc_trim(0);
        return r;
}

static void draft_done(struct engine *e, struct store_job *job, errint_t error) {
        if (error < 0) {
                erase_done(e, job, error);
                return;
        }
        if (engine_may_checkpoint(e) && !atomic_load(&e->troubled) && !atomic_load(&e->failed))
                start_exchange(e, job->waiters);
        else
                start_beside(e, (struct store_job){.run = discard_run,
                                                   .done = discard_done,
                                                   .waiters = job->waiters});
        free(job);
}

bool erase_continue(struct engine *e) {
        struct waiter *waiters = steal_pointer(&e->erase.waiters);

        if (!waiters)
                return false;
        if (e->erase.has_drafted)
                start_exchange(e, waiters);
        else
                start_beside(e, (struct store_job){
                                        .run = draft_run, .done = draft_done, .waiters = waiters});
        e->erase.has_drafted = true;
        return true;
}

void erase_abandon(struct engine *e, errint_t error) {
        waiters_done(steal_pointer(&e->erase.waiters), error);
}

struct erase_call {
        struct engine *engine;
        struct waiter *waiter;
        char request[HISTORY_FORGET_TEXT];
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
        PRE(!e->erase.waiters);
        e->erase.waiters = call->waiter;
        memcpy(e->erase.request, call->request, sizeof(call->request));
        e->erase.has_drafted = false;
}

void engine_erase(struct engine *e, const char *request, uint64_t seq,
                  void (*done)(void *ctx, errint_t error), void *ctx) {
        struct erase_call *call = NEW(struct erase_call);

        *call = (struct erase_call){e, waiter_new(done, ctx)};
        (void)g_strlcpy(call->request, request, sizeof(call->request));
        engine_checkpoint_up_to(e, seq, checkpoint_done, call);
}
