/* liveness.c: the main loop beats; before each beat the engine and the control server are asked to make a step, and at the next one it is
 * looked at who did. The guardian measures how long somebody has not; the service manager's watchdog is fed only while all do. */
#include "liveness.h"

#include "base/env.h"
#include "config/options.h"
#include "service.h"
#include <limits.h>

#define BEATS_PER_LIMIT 4u /* so that a limit is met with an error of a quarter */

static int interval_ms(const struct liveness *l) {
        uint64_t ms = l->config.hang_report_ms, service = service_watchdog_ms();

        ms = MIN_OF(ms, l->config.hang_kill_ms);
        if (service > 0)
                ms = MIN_OF(ms, service);
        return ms == DURATION_NEVER ? -1 : (int)MIN_OF(MAX_OF(ms / BEATS_PER_LIMIT, 1u), (uint64_t)INT_MAX);
}

/* Who has not made a step since the last call; asks again. */
static uint32_t late_loops(struct liveness *l) {
        uint32_t late = 0;
        uint64_t turns = ctl_server_turns(l->config.ctl);

        if (!atomic_exchange(&l->engine_answered, false))
                late |= 1u << LOOP_ENGINE; /* the question is still there */
        else
                engine_ping(l->config.engine, &l->engine_answered);
        if (turns == l->control_turns)
                late |= 1u << LOOP_CONTROL;
        l->control_turns = turns;
        return late;
}

void liveness_begin(struct liveness *l, const struct liveness_config *config) {
        l->config = *config;
        l->interval_ms = interval_ms(l);
        l->next_ms = env_monotonic_ms(env_system()) + (uint64_t)MAX_OF(l->interval_ms, 0);
        if (l->interval_ms < 0)
                return;
        atomic_store(&l->engine_answered, true);
        l->control_turns = UINT64_MAX;
        guardian_beat(l->config.guardian, late_loops(l));
}

int liveness_beat(struct liveness *l) {
        uint64_t now = env_monotonic_ms(env_system());

        if (l->interval_ms < 0)
                return -1;
        if (now >= l->next_ms) {
                uint32_t late = late_loops(l);
                guardian_beat(l->config.guardian, late);
                if (late == 0 && service_watchdog_ms() > 0)
                        service_notify("WATCHDOG=1");
                l->next_ms = now + (uint64_t)l->interval_ms;
        }
        return (int)(l->next_ms - now);
}
