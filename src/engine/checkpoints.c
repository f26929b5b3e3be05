/* checkpoints.c: see checkpoints.h. */
#include "engine_internal.h"

#include "base/log.h"
#include "base/usdt.h"
#include "store/whole.h"
#include <malloc.h>

static errint_t checkpoint_job_run(struct engine *e, struct store_job *job) {
        uint64_t began = env_monotonic_ns(env_system());

        USDT2(checkpoint_begin, job->seq, (unsigned)job->kind);
        engine_trace(e, "checkpoint: begins, up to %llu, kind %d", (unsigned long long)job->seq,
                     (int)job->kind);
        errint_t error = e->config.store->ops->checkpoint_run(e->config.store);
        USDT2(checkpoint_end, job->seq, error);
        engine_trace(e, "checkpoint: ended, up to %llu: %d", (unsigned long long)job->seq, error);
        if (error == 0)
                histogram_add(&e->config.metrics->histograms[HISTOGRAM_CHECKPOINT],
                              env_monotonic_ns(env_system()) - began);
        /* What it captured is freed all over the heap: 16 MB for 50,000 files, which would stay
         * otherwise. */
        (void)malloc_trim(0);
        return error;
}

void engine_checkpointed(struct engine *e, uint64_t seq) {
        e->checkpoints.seq = seq;
        e->checkpoints.postponed = e->checkpoints.reader_told = false;
        e->trouble.no_room_told = e->trouble.pauses = false;
        engine_lock(e);
        e->waits_for_room = false;
        engine_mark_written(e, seq);
        /* If a barrier has passed it, the next one is due as before. */
        if (seq >= e->flushed_seq)
                engine_mark_flushed(e, seq);
        engine_unlock(e);
}

static void wait_again(struct engine *e, struct waiter *waiters) {
        struct waiter **last = &e->checkpoints.waiters;

        while (*last)
                last = &(*last)->next;
        *last = waiters;
}

static void postpone(struct engine *e, struct waiter *waiters) {
        while (waiters) {
                struct waiter *w = waiters;
                waiters = steal_pointer(&w->next);
                if (w->gives_up && w->gives_up(w->ctx))
                        waiters_done(w, -EBUSY);
                else
                        wait_again(e, w);
        }
        if (!e->checkpoints.reader_told)
                log_notice("store: a checkpoint waits for another program that is reading the "
                           "database");
        e->checkpoints.postponed = e->checkpoints.reader_told = true;
        engine_retry_later(e);
}

/* Those who wait for the checkpoint wait for the repair, too. */
static void wait_for_repair(struct engine *e, struct waiter *waiters) {
        wait_again(e, waiters);
        atomic_store(&e->troubled, true);
        engine_update_stall(e);
}

static bool is_checkpointed(const struct engine *e, uint64_t seq) {
        return e->checkpoints.seq != UINT64_MAX && seq <= e->checkpoints.seq;
}

/* They came while the checkpoint ran. A needless second one would empty the log, from which absent
 * members catch up. */
static void answer_late_waiters(struct engine *e) {
        struct waiter *answered = NULL;

        for (struct waiter **at = &e->checkpoints.waiters; *at;) {
                struct waiter *w = *at;
                if (!is_checkpointed(e, w->seq)) {
                        at = &w->next;
                        continue;
                }
                *at = w->next;
                w->next = answered;
                answered = w;
        }
        waiters_done(answered, 0);
}

static void wish_refresh(struct engine *e, enum refresh_wish wish) {
        e->checkpoints.refresh_wanted = MAX_OF(e->checkpoints.refresh_wanted, wish);
}

static void checkpoint_job_done(struct engine *e, struct store_job *job, errint_t error) {
        if (engine_is_damaged(e)) {
                wait_for_repair(e, job->waiters);
                free(job);
                return;
        }
        if (error < 0 && e->checkpoints.last_refresh != REFRESH_NONE)
                wish_refresh(e, REFRESH_WITHOUT_CHECKPOINT);
        if (error == -EBUSY && job->kind == CHECKPOINT_NORMAL) {
                postpone(e, job->waiters);
                free(job);
                return;
        }
        if (error == 0) {
                engine_checkpointed(e, job->seq);
                if (job->kind == CHECKPOINT_RESCUE) {
                        log_notice("store: the write succeeded at another location; resuming");
                        engine_end_trouble(e);
                }
                answer_late_waiters(e);
        }
        waiters_done(job->waiters, error);
        if (disk_is_full(error))
                engine_disk_full(e);
        else if (error < 0 && error != -EAGAIN && job->kind == CHECKPOINT_RESCUE)
                engine_failed(e, error);
        else if (error < 0)
                engine_trouble(e, error, "checkpoint");
        else if (e->checkpoints.waiters && !atomic_load(&e->troubled) && engine_may_checkpoint(e))
                checkpoints_start(e, CHECKPOINT_NORMAL);
        free(job);
}

void checkpoints_start(struct engine *e, enum store_checkpoint_kind kind) {
        if (kind == CHECKPOINT_RESCUE && engine_is_damaged(e)) {
                engine_start_repair(e);
                return;
        }
        struct store *store = e->config.store;
        struct store_job *job = NEW(struct store_job);
        const struct state *state = shared_state_read(e->config.state);

        job->seq = state->pos.seq;
        errint_t error = store->ops->checkpoint_prepare(store, state, kind);
        shared_state_done_read(e->config.state);
        job->kind = kind;
        job->exclusive = kind == CHECKPOINT_RESCUE;
        job->place = job->exclusive ? JOB_ALONE : JOB_BESIDE_FLUSHES;
        job->is_database_work = true;
        job->run = checkpoint_job_run;
        job->done = checkpoint_job_done;
        job->waiters = steal_pointer(&e->checkpoints.waiters);
        if (error < 0)
                checkpoint_job_done(e, job, error);
        else
                engine_job_start(e, job);
}

static void ignore_result(void *ctx, errint_t error) {
        (void)ctx, (void)error; /* the store has logged it */
}

/* The checkpoint begins with the next checkpoints_settle, also if no operation came since the last
 * one. */
static void refresh_failed(struct engine *e, errint_t error) {
        const enum refresh_wish wish = e->checkpoints.last_refresh;

        if (wish == REFRESH_WITHOUT_CHECKPOINT)
                return;
        if (wish == REFRESH_UNLESS_DISK_FULL && disk_is_full(error))
                return;
        e->checkpoints.seq = UINT64_MAX;
        if (!e->checkpoints.waiters)
                e->checkpoints.waiters = waiter_new(ignore_result, NULL);
}

static errint_t refresh_job_run(struct engine *e, struct store_job *job) {
        errint_t error = whole_run_refresh(e->config.store);

        (void)job;
        (void)malloc_trim(0); /* as after a checkpoint */
        return error;
}

static void refresh_job_done(struct engine *e, struct store_job *job, errint_t error) {
        free(job);
        if (error < 0)
                refresh_failed(e, error);
        engine_settle(e);
}

static void start_refresh(struct engine *e) {
        struct store *store = e->config.store;

        e->checkpoints.last_refresh = e->checkpoints.refresh_wanted;
        e->checkpoints.refresh_wanted = REFRESH_NONE;
        if (whole_maintain(store) == 0) /* a checkpoint came first */
                return;
        whole_prepare_refresh(store, shared_state_read(e->config.state));
        shared_state_done_read(e->config.state);
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = refresh_job_run,
                                  .done = refresh_job_done,
                                  .place = JOB_BESIDE_FLUSHES,
                                  .is_database_work = true};
        engine_job_start(e, job);
}

void checkpoints_settle(struct engine *e) {
        struct store *store = e->config.store;

        if (e->checkpoints.refresh_wanted != REFRESH_NONE && engine_may_checkpoint(e))
                start_refresh(e);
        if (!engine_may_checkpoint(e) || e->checkpoints.postponed)
                return;
        if (!e->checkpoints.waiters && erase_continue(e))
                return;
        /* Once per position: what a checkpoint could not make better it does not better by being
         * repeated. */
        bool news = !e->trouble.pauses && e->checkpoints.seq != atomic_load(&e->appended_seq);
        if (e->checkpoints.waiters || (news && store->ops->wants_checkpoint(store)))
                checkpoints_start(e, CHECKPOINT_NORMAL);
        else
                maintenance_continue(e);
}

/* --- checkpoints on request */

static void checkpoint_call(struct engine *e, void *ctx) {
        struct waiter *w = ctx;

        if (atomic_load(&e->failed)) {
                waiters_done(w, -EROFS);
                return;
        }
        if (e->checkpoints.seq == atomic_load(&e->appended_seq) || is_checkpointed(e, w->seq)) {
                waiters_done(w, 0);
                return;
        }
        w->next = e->checkpoints.waiters;
        e->checkpoints.waiters = w;
        engine_write_out(e);
        if (engine_may_checkpoint(e) && !atomic_load(&e->troubled))
                checkpoints_start(e, CHECKPOINT_NORMAL);
}

void engine_checkpoint(struct engine *e, void (*done)(void *ctx, errint_t error), void *ctx) {
        engine_post_queued_call(e, checkpoint_call, waiter_new(done, ctx));
}

void engine_try_checkpoint(struct engine *e, bool (*gives_up)(void *ctx),
                           void (*done)(void *ctx, errint_t error), void *ctx) {
        struct waiter *w = waiter_new(done, ctx);

        w->gives_up = gives_up;
        engine_post_queued_call(e, checkpoint_call, w);
}

void engine_checkpoint_up_to(struct engine *e, uint64_t seq,
                             void (*done)(void *ctx, errint_t error), void *ctx) {
        struct waiter *w = waiter_new(done, ctx);

        w->seq = seq;
        engine_post_queued_call(e, checkpoint_call, w);
}

static void refresh_call(struct engine *e, void *ctx) {
        cleanup_free enum refresh_wish *wish = ctx;

        wish_refresh(e, *wish);
        engine_settle(e);
}

void engine_refresh_database(struct engine *e, enum refresh_wish wish) {
        enum refresh_wish *copy = NEW(enum refresh_wish);

        *copy = wish;
        engine_post_queued_call(e, refresh_call, copy);
}

static errint_t old_files_run(struct engine *e, struct store_job *job) {
        (void)job;
        whole_tend_old_files(e->config.store);
        return 0;
}

static void old_files_call(struct engine *e, void *ctx) {
        struct store_job *job = NEW(struct store_job);

        (void)ctx;
        *job = (struct store_job){.run = old_files_run, .place = JOB_BESIDE_FLUSHES};
        engine_job_start(e, job);
}

void engine_tend_old_files(struct engine *e) {
        engine_post_queued_call(e, old_files_call, nullptr);
}
