/* trouble.c: see trouble.h. */
#include "engine_internal.h"

#include "base/log.h"
#include <stdio.h>
#include <string.h>

void engine_update_stall(struct engine *e) {
        engine_lock(e);
        e->stalled = atomic_load(&e->troubled) || e->exclusive > 0 || e->trouble.log_full;
        engine_unlock(e);
}

void engine_trouble(struct engine *e, errint_t error, const char *what) {
        if (atomic_load(&e->failed))
                return;
        atomic_store(&e->troubled, true);
        engine_update_stall(e);
        metric_add(e->config.metrics, METRIC_STORE_ERRORS, 1);
        engine_trace(e, "store: %s failed: %d", what, error);
        if (!engine_is_damaged(e)) /* else the repair reports it */
                log_error("store: %s failed: %s", what, strerror(-error));
}

void engine_end_trouble(struct engine *e) {
        atomic_store(&e->troubled, false);
        while (e->trouble.failed_jobs) {
                struct store_job *job = e->trouble.failed_jobs;
                e->trouble.failed_jobs = job->next;
                engine_job_start(e, job);
        }
}

/* Between steps, so that a rescue captures all that the store was given. */
void engine_check_stall(struct engine *e) {
        struct store *store = e->config.store;

        if (atomic_load_explicit(&e->failed, memory_order_relaxed))
                return;
        if (engine_wants_rescue(e)) {
                checkpoints_start(e, CHECKPOINT_RESCUE);
                return;
        }
        bool full = store->ops->must_wait(store);
        if (full == e->trouble.log_full)
                return;
        e->trouble.log_full = full;
        engine_update_stall(e);
        if (full && engine_may_checkpoint(e)) /* else engine_settle() does */
                checkpoints_start(e, CHECKPOINT_NORMAL);
}

void engine_retry_later(struct engine *e) {
        engine_lock(e);
        e->trouble.retry_at = engine_now_ms(e) + ENGINE_RETRY_MS;
        (void)pthread_cond_signal(&e->engine_cond);
        engine_unlock(e);
}

/* --- a full disk */

/* What has not begun is refused. What has begun can only be told that its outcome is unknown, so it
 * first waits for room that is on its way, such as the ballast's on btrfs and ZFS. */
static void end_calls(struct engine *e) {
        const uint64_t now_ms = engine_now_ms(e);

        if (!e->waits_for_room || e->trouble.stands_since_ms == 0)
                e->trouble.stands_since_ms = now_ms;
        engine_refuse_waiting(e, -ENOSPC);
        if (now_ms - e->trouble.stands_since_ms >= ENGINE_ROOM_WAIT_MS)
                engine_end_begun(e, -ENOSPC);
}

/* Rolled back for want of room. The log goes on while it can; after that, or when it is the log
 * that cannot be written, the machine stands still until a checkpoint succeeds. */
void engine_disk_full(struct engine *e) {
        struct store *store = e->config.store;

        if (store->ops->reserve(store, 0, true) == -ENOSPC) {
                /* It was a rescue: the store has found out by itself that it is in trouble. */
                atomic_store(&e->troubled, true);
        }
        e->trouble.log_full = store->ops->must_wait(store); /* not for this checkpoint any more */
        engine_update_stall(e);
        if (!e->trouble.no_room_told)
                log_error("store: no disk space for a checkpoint; free some, and writes resume "
                          "automatically");
        e->trouble.no_room_told = e->trouble.pauses = true;
        e->trouble.no_room = atomic_load(&e->troubled);
        const bool waits = e->trouble.no_room || e->trouble.log_full;
        if (waits)
                end_calls(e);
        engine_answer_withdrawn(e);
        erase_abandon(e, -ENOSPC);
        engine_lock(e);
        bool overflows = waits && e->queue.n > ENGINE_WAITING_MAX;
        e->waits_for_room = waits;
        engine_unlock(e);
        engine_retry_later(e);
        if (overflows)
                engine_suspend_net(e, true);
}

static void retry_call(struct engine *e, void *ctx) {
        struct store *store = e->config.store;

        (void)ctx;
        e->trouble.pauses = e->checkpoints.postponed = false;
        if (e->store_work.database_work_running || atomic_load(&e->failed))
                return;
        e->trouble.no_room = false;
        if (engine_wants_rescue(e))
                checkpoints_start(e, CHECKPOINT_RESCUE);
        else if (engine_may_checkpoint(e) &&
                 (e->trouble.log_full || store->ops->wants_checkpoint(store)))
                checkpoints_start(e, CHECKPOINT_NORMAL);
}

void engine_retry(struct engine *e) {
        engine_post_call(e, retry_call, NULL);
}

/* --- failing for good */

void engine_failed(struct engine *e, errint_t error) {
        struct store *store = e->config.store;
        const char *why = store->ops->fail(store);
        struct event *ev;

        engine_lock(e);
        (void)snprintf(e->store_reason, sizeof(e->store_reason), "%s",
                       why ? why : strerror(-error));
        atomic_store(&e->troubled, false);
        e->dirty_since_ms = 0;
        e->trouble.retry_at = 0;
        e->waits_for_room = false;
        engine_unlock(e);
        atomic_store(&e->failed, true);
        e->trouble.log_full = false;
        engine_update_stall(e);
        engine_trace(e, "store failed: %s", e->store_reason);
        log_error("store failed, the mount is read-only now: %s; free space or repair the disk, "
                  "then restart the daemon",
                  e->store_reason);
        while (e->trouble.failed_jobs) {
                struct store_job *job = e->trouble.failed_jobs;
                e->trouble.failed_jobs = job->next;
                waiters_done(job->waiters, -EROFS);
                free(job);
        }
        waiters_done(steal_pointer(&e->checkpoints.waiters), -EROFS);
        maintenance_abandon(e);
        erase_abandon(e, -EROFS);
        engine_abandon_repair(e);
        ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = REPL_STORE_FAILED;
        engine_post(e, ev, true);
}
