/* engine_timer.c: the engine's own thread: timers of the machine, ticks of the request layer, and work that a runner handed over. An
 * idle engine sleeps without a deadline. */
#include "engine_internal.h"

void timer_arm(struct engine *e, unsigned id, uint64_t at_ms) {
        PRE(id < ENGINE_TIMERS);
        engine_lock(e);
        e->timer_at[id] = at_ms;
        if (at_ms != 0 && at_ms < e->sleeps_until) /* most timers are moved or stopped long before they are due */
                (void)pthread_cond_signal(&e->engine_cond);
        engine_unlock(e);
}

/* Takes one timer that is due; lock held. Events are made outside: UINT_MAX, none. */
static unsigned take_due(struct engine *e, uint64_t now_ms) {
        for (unsigned id = 0; id < ENGINE_TIMERS; id++)
                if (e->timer_at[id] != 0 && e->timer_at[id] <= now_ms) {
                        e->timer_at[id] = 0;
                        return id;
                }
        return UINT32_MAX;
}

static uint64_t next_deadline(const struct engine *e) {
        uint64_t at = e->ticking ? 0 : e->tick_at;
        if (e->trouble.retry_at != 0 && (at == 0 || e->trouble.retry_at < at))
                at = e->trouble.retry_at;
        for (unsigned id = 0; id < ENGINE_TIMERS; id++)
                if (e->timer_at[id] != 0 && (at == 0 || e->timer_at[id] < at))
                        at = e->timer_at[id];
        return at;
}

bool engine_tick_if_due(struct engine *e) {
        uint64_t now = engine_now_ms(e);

        if (e->ticking || e->tick_at == 0 || e->tick_at > now)
                return false;
        e->tick_at = 0;
        e->ticking = true;
        engine_unlock(e);
        if (e->hooks.tick)
                e->hooks.tick(e->hooks.ctx, now);
        engine_lock(e);
        e->ticking = false;
        (void)pthread_cond_signal(&e->engine_cond);
        return true;
}

/* One piece of work, without the lock; false: nothing to do. Lock held at entry and at return. */
static bool work_once(struct engine *e) {
        uint64_t now = engine_now_ms(e);
        unsigned id = take_due(e, now);

        if (id != UINT32_MAX) {
                engine_unlock(e);
                struct event *ev = event_new(EVENT_REPL, 0);
                ev->repl.kind = REPL_TIMER;
                ev->repl.timer.id = id;
                engine_post(e, ev, false);
        } else if (engine_tick_if_due(e)) {
                return true;
        } else if (e->trouble.retry_at != 0 && e->trouble.retry_at <= now) {
                e->trouble.retry_at = 0;
                engine_unlock(e);
                engine_retry(e);
        } else if (e->handover) {
                e->handover = false;
                engine_unlock(e);
                engine_kick(e, UINT32_MAX);
        } else {
                return false;
        }
        engine_lock(e);
        return true;
}

void *engine_thread_main(void *arg) {
        struct engine *e = arg;

        engine_lock(e);
        while (!e->ending) {
                if (work_once(e))
                        continue;
                uint64_t at = next_deadline(e);
                e->sleeps_until = at == 0 ? UINT64_MAX : at;
                if (at == 0) {
                        (void)pthread_cond_wait(&e->engine_cond, &e->lock);
                } else {
                        struct timespec until = engine_deadline(at);
                        (void)pthread_cond_timedwait(&e->engine_cond, &e->lock, &until);
                }
                e->sleeps_until = 0;
        }
        engine_unlock(e);
        return NULL;
}
