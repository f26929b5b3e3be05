/* changes.h: a runner's subscription to the change feed. It wakes the runner, and knows who made
 * the last change. What has changed is always read from the tree, so a gap loses only the author.
 * Main thread only. */
#pragma once

#include "cli.h"
#include "core/state.h"

#include <glib.h>

struct changes {
        int fd;               /* -1: not subscribed */
        json_t *paths;        /* that it follows */
        bool stirred;         /* the paths may have changed since the caller last cleared this */
        json_t *last;         /* the last event; NULL: none, or a gap */
        GQueue recent;        /* the last events' lines, for changes_refresh_kernel */
        struct position told; /* up to here, all events have been taken */
};

/* Subscribes unless it follows these paths already; then returns true. */
bool changes_follow(struct changes *c, const struct cli *cli, json_t *paths);
/* Returns after an event, the daemon's end, a signal or the timeout; true for the first two. */
bool changes_wait(struct changes *c, int timeout_ms);
/* The event of a call on this node can come before the kernel has ended that call. Its cache then
 * still has the old times. This makes it ask for those of the last events' paths. */
void changes_refresh_kernel(struct changes *c, const char *mountpoint);
void changes_done(struct changes *c);
