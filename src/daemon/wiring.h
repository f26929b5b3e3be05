/* wiring.h: the parts of a running daemon, for the code that creates and connects them.
 *
 * Only launch.c, daemon.c and daemon_hooks.c may include this; a module is handed what it needs
 * instead. The main thread creates and frees the parts, and hooks use them from any thread. The
 * struct owns all of them except the options. */
#pragma once

#include "admin/commands.h"
#include "fault.h"
#include "liveness.h"
#include <pthread.h>
#include <stdatomic.h>

struct daemon {
        struct options *options;
        struct liveness liveness;
        struct guardian *guardian;
        struct rundir *rundir;
        struct metrics *metrics;
        struct trace_ring *trace;

        struct shared_state *state;
        struct store *store;
        struct store_loaded loaded;
        bool looks;         /* standalone and read-only: the database is intact but never written */
        unsigned new_files; /* bit mask of the database files that this start created */
        struct net *net;
        struct engine *engine;
        bool engine_started;
        struct conflicts *conflicts;

        struct fs *fs;
        struct feed *feed;
        bool feed_begun;
        _Atomic(struct fuse_edge *) edge; /* NULL until mounted */
        _Atomic(struct herald *) herald;  /* NULL if remote changes are not replayed for inotify */

        struct ctl_server *ctl;
        struct cluster cluster;
        struct report_sources report;
        struct command_targets admin;

        int wake; /* waker of the main loop */
        _Atomic bool stop, stopping;
        _Atomic int exit_status;
        uint64_t started_ms;

        pthread_mutex_t lock;
        pthread_cond_t changed;
        bool primary; /* protected by lock */
        char *reason; /* protected by lock: why the node is not primary */
};

/* After a failed start, call daemon_stop to remove what the start created. */
errint_t daemon_start(struct daemon *d, struct fault *f);
errint_t daemon_stop(struct daemon *d, bool failed);
/* Any thread. The first nonzero status becomes the exit code. */
void daemon_request_stop(struct daemon *d, int exit_status);

/* Installs the engine's hooks. Call before the engine starts. */
void daemon_set_hooks(struct daemon *d);
/* The engine's backend for the request layer, completed with the calls into other modules. */
struct fs_backend daemon_backend(struct daemon *d);
