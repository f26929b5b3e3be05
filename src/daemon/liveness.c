/* liveness.c: see liveness.h. */
#include "liveness.h"

#include "base/hold.h"
#include "base/io.h"
#include "base/waker.h"
#include "excuse.h"
#include "service.h"

#include <stdlib.h>

#define BEATS_PER_LIMIT 4u /* so that a limit is met with an error of a quarter */
#define INTERVAL_MAX_MS 2500u
#define QUICK_BEAT_MS   100u    /* unless it serves */
#define IDLE_MS         30000u  /* longer than the timed waits of a start or a stop together */
#define STOP_STALL_MS   300000u /* a dead disk must not hold up a shutdown for ever */

/* Who has not made a step since the last call; asks again. */
static uint32_t late_loops(struct liveness *l) {
        uint32_t late = 0;
        uint64_t turns = ctl_server_turns(l->phase.ctl);

        if (!atomic_exchange(&l->main_answered, false))
                late |= 1u << LOOP_MAIN;
        if (!atomic_exchange(&l->engine_answered, false))
                late |= 1u << LOOP_ENGINE; /* the question is still there */
        else
                atomic_store(&l->ping_due, true);
        waker_wake(l->phase.wake);
        if (turns == l->control_turns)
                late |= 1u << LOOP_CONTROL;
        l->control_turns = turns;
        if (fuse_edge_is_stuck(l->phase.edge, &l->mount_mark))
                late |= 1u << LOOP_MOUNT;
        return late;
}

struct beat {
        uint32_t late;
        bool extends; /* the service manager's time limit */
        uint64_t next_ms;
};

/* Takes the place of a guardian that was killed. It counts beats, so a pause of the machine does
 * not count. It logs nothing, because a hung thread may hold the log. */
static void abort_if_hung(struct liveness *l, const struct beat *b) {
        l->still_late &= b->late;
        if (l->still_late == 0) {
                l->still_late = b->late;
                l->late_ms = 0;
        }
        l->late_ms += b->next_ms;
        if (l->still_late != 0 && l->late_ms >= l->kill_ms)
                abort();
}

static struct beat judge(struct liveness *l, struct excuse *excuse) {
        HOLD(&l->lock);
        const struct excuse_sample now = excuse_sample();
        const bool serves = l->phase.kind == PHASE_SERVING;
        struct beat b = {.late = serves ? late_loops(l) : 1u << LOOP_MAIN,
                         .next_ms =
                                 serves ? l->interval_ms : MIN_OF(l->interval_ms, QUICK_BEAT_MS)};
        const bool excused = excuse_holds(excuse, now, serves && !(b.late & 1u << LOOP_ENGINE));

        if (b.late == 0)
                excuse->spent_ms = 0;
        l->idle_ms = excused ? 0 : l->idle_ms + b.next_ms;
        if (excused || (!serves && l->idle_ms < IDLE_MS))
                b.late = 0;
        if (l->phase.kind != PHASE_STARTING && !guardian_beat(l->guardian, b.late))
                abort_if_hung(l, &b);
        if (excused && l->phase.offer)
                keeper_progress(l->phase.offer);
        if (b.late || l->phase.kind == PHASE_STARTING ||
            now.now_ms - l->notified_ms < l->interval_ms)
                return b;
        l->notified_ms = now.now_ms;
        b.extends = !serves && l->idle_ms <= l->interval_ms &&
                    (l->phase.kind != PHASE_STOPPING || now.disk_call_ms < STOP_STALL_MS);
        return b;
}

static void *liveness_main(void *arg) {
        struct liveness *l = arg;
        struct excuse excuse = {.last = excuse_sample()};

        while (!l->loop.ending) {
                const struct beat b = judge(l, &excuse);
                if (b.extends)
                        service_notify("EXTEND_TIMEOUT_USEC=%u", IDLE_MS * 1000u);
                if (io_is_readable(l->loop.wake, (int)b.next_ms))
                        waker_clear(l->loop.wake);
        }
        return NULL;
}

errint_t liveness_start(struct liveness *l, struct guardian *guardian,
                        const struct guardian_config *limits) {
        const uint64_t limit_ms = MIN_OF(limits->hang_report_ms, limits->hang_kill_ms);

        l->guardian = guardian;
        l->kill_ms = limits->hang_kill_ms;
        l->interval_ms = MIN_OF(MAX_OF(limit_ms / BEATS_PER_LIMIT, 1u), INTERVAL_MAX_MS);
        l->main_answered = l->engine_answered = true;
        l->control_turns = UINT64_MAX;
        (void)pthread_mutex_init(&l->lock, NULL);
        errint_t error = waker_open(&l->loop.wake);
        return error < 0 ? error : thread_loop_start(&l->loop, "liveness", liveness_main, l);
}

void liveness_enter(struct liveness *l, struct liveness_phase phase) {
        if (!l->loop.running)
                return;
        HOLD(&l->lock);
        l->phase = phase;
        if (phase.kind == PHASE_STARTING)
                guardian_rest(l->guardian);
        else
                guardian_beat(l->guardian, 0); /* it watches from the first one */
        service_disable_watchdog(); /* each time: during a restart, the manager hears only the standby */
        l->idle_ms = l->notified_ms = 0;
        waker_wake(l->loop.wake);
}

void liveness_stop(struct liveness *l) {
        if (!l->loop.running)
                return;
        thread_loop_pause(&l->loop);
        guardian_rest(l->guardian);
        cleanup_fdp_(&l->loop.wake);
        (void)pthread_mutex_destroy(&l->lock);
}

/* A ping allocates memory, and freeing a large tree can lock the heap for seconds. */
void liveness_step(struct liveness *l) {
        if (atomic_exchange(&l->ping_due, false))
                engine_ping(l->phase.engine, &l->engine_answered);
        atomic_store(&l->main_answered, true);
}
