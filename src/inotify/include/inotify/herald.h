/* herald.h: what other nodes change is told to those who watch it here with inotify(7).
 *
 * The daemon's side: a queue of what changed, from the executor's hooks, and a thread that has each of it replayed (fuse/replay.h) by a process of
 * its own, the caller, once the kernel's caches have been told of it: who hears of a change finds it done. Nothing of this is waited for by
 * an operation.
 *
 * Only what somebody watches is replayed. The caller looks for that in /proc/PID/fdinfo, when something changed in a directory that the kernel
 * knows and of which the last look says nothing, at most once in SCAN_MS and never for more than a fiftieth of the time.
 * Heartbeats are replayed without a search (heartbeats.h).
 *
 * The queue is bounded. A change that is in it already is not put in again: the later one counts. What finds no room is dropped, and when
 * the queue has run empty, IN_ATTRIB of every watched inode tells that something was missed.
 *
 * The caller is started when it is first needed, and again when it has ended; one that does not answer is killed. It ends with the daemon. Rather than that, a
 * guest is taken, who comes by himself (`coteried --herald-of RUN-DIR`): where the daemon's service may not look into others' processes and act in others'
 * directories, one with these rights, and few others, does.
 *
 * herald_queue.c: the queue. herald_backlog.c: its compact part, for a node that catches up.
 * herald_caller.c: the life of the process and its commands. herald_process.c: the process.
 * herald_writers.c: files that are still open on another node. herald_leases.c: leases of fcntl(2) on changed files. */
#pragma once

#include "base/metrics.h"
#include "core/change.h"
#include "core/close_notice.h"
#include "fuse/replay.h"

struct herald;
struct herald_config {
        struct shared_state *state;
        struct metrics *metrics;
        const char *mountpoint, *run_dir; /* they stay */
        struct fuse_edge *edge;
        void (*ask)(void *ctx, const struct close_notice *question); /* sends it to the writer's node */
        void *ctx;
};
errint_t herald_start(const struct herald_config *config, struct herald **ret);
/* Before the edge stops: the caller is ended, nothing is replayed any more. NULL is fine, here and below. */
void herald_stop(struct herald *h);
void herald_free(struct herald *h); /* after the edge has stopped, before it is freed */

/* A change of another node, from the executor; the kernel's caches are told of it later. `missed`: the node is catching up. */
void herald_changed(struct herald *h, const struct change_set *changes, uint64_t seq, bool missed);
/* They have been, of everything up to seq. */
void herald_told(struct herald *h, uint64_t seq);
/* The answer to a question of config.ask. */
void herald_closed(struct herald *h, const struct close_notice *answer);
/* Another history was taken over: queued moves of directories are dropped, and every watched inode gets IN_ATTRIB. */
void herald_lost(struct herald *h);

struct herald_status {
        uint64_t queued, watched; /* watched: inodes, as of the last look */
        bool watches_unknown;     /* it could not see all processes: everything counts as watched */
        int32_t caller;           /* process; 0: not running */
        bool guest;               /* the caller is a service of its own */
        bool hung;                /* it does not answer, and is being ended */
};
void herald_status(struct herald *h, struct herald_status *ret);
