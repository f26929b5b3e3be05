/* quiesce.h: brings a daemon to a point where nothing is under way, for a restart.
 *
 * Two things wait for each other here. An operation ends only when the kernel has been told of the
 * changes before it; telling the kernel can block on a lock that the caller of a held request
 * keeps. So whenever a notification stays blocked, the requests held so far are let through, and
 * the search for a quiet moment begins again.
 *
 * Main thread only. Everything in the configuration is borrowed. */
#pragma once

#include "admin/commands.h"
#include "daemon/fault.h"
#include "intake.h"

struct quiesce {
        struct engine *engine;
        struct fs *fs;
        struct fuse_edge *edge;
        struct herald *herald; /* may be NULL */
        struct intake *intake; /* may be NULL */
        struct ctl_server *ctl;
        struct lease_server *leases;
        struct feed_server *feed;
        uint64_t timeout_ms;
        void (*heartbeat)(void *ctx); /* called while it waits */
        void *ctx;
        /* Set by the functions below, in milliseconds of CLOCK_MONOTONIC: */
        uint64_t deadline_ms, paused_at_ms, silent_at_ms;
};

/* Lets running commands end, and keeps new ones waiting. */
errint_t quiesce_commands(struct quiesce *q, struct fault *f);
/* After that: pauses the mount and stops taking the cluster's messages. */
errint_t quiesce_mount(struct quiesce *q, struct fault *f);
/* Undoes both, however far they came. An error means that a thread could not be started. */
errint_t quiesce_undo(struct quiesce *q);
/* The refusal while the ring is stalled: operations that were sent cannot end. */
errint_t quiesce_stalled(struct fault *f);
