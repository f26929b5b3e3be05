/* quiesce.c: see quiesce.h. */
#include "quiesce.h"

#include "base/env.h"
#include "fs/handover.h"
#include "fuse/handover.h"
#include "inotify/handover.h"

#define POLL_NS    100000L
#define BLOCKED_MS 5u /* a notification that takes longer may be waiting for a held request */

/* False: the time is over. */
static bool poll_wait(const struct quiesce *q) {
        (void)nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL); /* shorter is fine */
        q->heartbeat(q->ctx);
        return env_now_ms() < q->deadline_ms;
}

static bool operations_have_ended(const struct quiesce *q) {
        struct engine_status status;

        if (fuse_edge_is_handling(q->edge))
                return false;
        engine_status(q->engine, &status);
        if (status.in_flight > 0 || status.repl.waiting > 0)
                return false;
        fs_flush_gathered(q->fs);
        return fs_is_quiet(q->fs);
}

errint_t quiesce_commands(struct quiesce *q, struct fault *f) {
        q->deadline_ms = env_now_ms() + q->timeout_ms / 2; /* for writes that await a quorum */
        while (engine_primary_epoch(q->engine) == 0 && !operations_have_ended(q) && poll_wait(q))
                g_usleep(10 * G_TIME_SPAN_MILLISECOND);
        q->deadline_ms = env_now_ms() + q->timeout_ms;
        engine_give_up(q->engine);
        ctl_server_pause(q->ctl, true);
        while (!ctl_server_is_drained(q->ctl))
                if (!poll_wait(q))
                        return fault_set(f, 1, -EBUSY,
                                         "other commands did not finish in time; try again later");
        return 0;
}

/* The ping is answered after the engine has finished whatever it was doing. */
static bool engine_is_idle(const struct quiesce *q) {
        static _Atomic bool answered; /* the answer may come after we have given up */
        struct engine_status status;

        engine_status(q->engine, &status);
        if (intake_is_passing(q->intake) || status.queued > 0)
                return false;
        atomic_store(&answered, false);
        engine_ping(q->engine, &answered);
        while (!atomic_load(&answered))
                if (!poll_wait(q))
                        return false;
        return true;
}

/* With no message coming in, waits briefly for the last notifications. */
static bool freeze(struct quiesce *q) {
        q->silent_at_ms = env_now_ms();
        intake_set(q->intake, INTAKE_WAIT);
        do {
                herald_pause(q->herald,
                             !fuse_edge_is_notifying(q->edge)); /* it may need a replay */
                if (herald_is_paused(q->herald) && engine_is_idle(q) && operations_have_ended(q) &&
                    fuse_edge_freeze(q->edge))
                        return true;
        } while (poll_wait(q) && env_now_ms() <= q->silent_at_ms + BLOCKED_MS);
        intake_set(q->intake, INTAKE_OPEN);
        return false;
}

static errint_t too_busy(struct fault *f) {
        return fault_set(f, 1, -EBUSY,
                         "pending operations did not finish in time; try again later");
}

errint_t quiesce_stalled(struct fault *f) {
        return fault_set(f, 1, -EBUSY,
                         "the ring is stalled; run coterie doctor and fix that first");
}

static errint_t stalled_or_stepped_out(const struct quiesce *q, struct fault *f) {
        struct engine_status status;

        engine_status(q->engine, &status);
        if (!status.stepped_out)
                return quiesce_stalled(f);
        return fault_set(f, 1, -EROFS, "the database cannot be written: %s", status.store_reason);
}

errint_t quiesce_mount(struct quiesce *q, struct fault *f) {
        q->deadline_ms = env_now_ms() + q->timeout_ms;
        herald_pause(q->herald, true);
        while (!herald_is_paused(q->herald))
                if (!poll_wait(q))
                        return too_busy(f);
        lease_server_pause(q->leases);
        fs_flush_gathered(q->fs); /* the bulk of it, while callers still run */
        fs_pause(q->fs, true);
        fuse_edge_hold(q->edge);
        q->paused_at_ms = env_now_ms();
        uint64_t clear_at_ms = q->paused_at_ms;
        for (;;) {
                bool ended = operations_have_ended(q);
                if (ended && freeze(q))
                        break;
                if (engine_ring_stalled(q->engine))
                        return stalled_or_stepped_out(q, f);
                if (!ended && !fuse_edge_is_notifying(q->edge)) {
                        clear_at_ms = env_now_ms();
                } else if (env_now_ms() > clear_at_ms + BLOCKED_MS) {
                        fuse_edge_release(q->edge);
                        clear_at_ms = env_now_ms();
                }
                if (!poll_wait(q))
                        return too_busy(f);
        }
        feed_server_pause(q->feed);
        return 0;
}

errint_t quiesce_undo(struct quiesce *q) {
        errint_t feed = feed_server_continue(q->feed);
        errint_t leases = lease_server_continue(q->leases);

        intake_set(q->intake, INTAKE_OPEN);
        fuse_edge_continue(q->edge);
        fs_pause(q->fs, false);
        herald_pause(q->herald, false);
        ctl_server_pause(q->ctl, false);
        return feed < 0 ? feed : leases;
}
