/* liveness.h: checks that the daemon's loops make progress, and tells the guardian and the
 * service manager's watchdog.
 *
 * Main thread only. The caller owns the struct, which must outlive the engine because the engine
 * answers into it. Everything in the configuration is borrowed. */
#pragma once

#include "ctl/server.h"
#include "engine/engine.h"
#include "guardian/guardian.h"

struct liveness_config {
        struct engine *engine;
        struct ctl_server *ctl;
        struct guardian *guardian;
        uint64_t hang_report_ms, hang_kill_ms; /* or DURATION_NEVER */
};

struct liveness {
        struct liveness_config config;
        int interval_ms; /* between heartbeats; -1 if they are off */
        uint64_t next_ms;
        _Atomic bool engine_answered;
        uint64_t control_turns;
};

void liveness_begin(struct liveness *l, const struct liveness_config *config);
/* Call on each turn of the main loop. Returns milliseconds to the next heartbeat, or -1. */
int liveness_beat(struct liveness *l);
