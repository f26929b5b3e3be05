/* liveness.h: decides whether the daemon hangs, for all who would give up on it: its guardian, the
 * service manager while it starts or stops, and the guardian of a crashed predecessor.
 *
 * A thread that never touches the disk asks each loop to make a step. The daemon hangs if a loop
 * does not, unless it has an excuse (excuse.h), or if that thread itself falls silent. While it
 * takes over or stops there are no loops to ask, so it needs an excuse every 30 s.
 *
 * Main thread only. The caller owns the struct, which starts as zeros and must outlive the engine
 * because the engine answers into it. */
#pragma once

#include "base/thread.h"
#include "ctl/server.h"
#include "engine/engine.h"
#include "fuse/fuse.h"
#include "guardian/guardian.h"
#include "guardian/keeper.h"

/* Everything in it is borrowed until the next phase begins. */
struct liveness_phase {
        enum {
                PHASE_STARTING, /* the service manager's time limit applies, or the standby's */
                PHASE_CHANGING, /* a mount passes from one daemon to the next */
                PHASE_SERVING,
                PHASE_STOPPING,
        } kind;
        const struct keeper_offer *offer; /* is told of progress; may be NULL */
        /* While serving: */
        struct engine *engine;
        struct ctl_server *ctl;
        struct fuse_edge *edge;
        int wake; /* of the main loop */
};

struct liveness {
        struct thread_loop loop;
        struct guardian *guardian;
        uint64_t interval_ms, kill_ms;
        _Atomic bool main_answered, engine_answered, ping_due;
        pthread_mutex_t lock; /* guards the rest */
        struct liveness_phase phase;
        uint64_t control_turns, mount_mark, idle_ms, notified_ms;
        uint32_t still_late; /* without a guardian: the loops that have been late for late_ms */
        uint64_t late_ms;
};

errint_t liveness_start(struct liveness *l, struct guardian *guardian,
                        const struct guardian_config *limits);
/* These two do nothing unless it has been started. */
void liveness_enter(struct liveness *l, struct liveness_phase phase);
void liveness_stop(struct liveness *l);
/* Call on each turn of the main loop, while serving. */
void liveness_step(struct liveness *l);
