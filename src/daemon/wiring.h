/* wiring.h: the parts of a running daemon, for the code that creates and connects them.
 *
 * Only the files that docs/ARCHITECTURE.md lists under "Wiring" may include this; a module is
 * handed what it needs instead. The main thread creates and frees the parts, and hooks use them
 * from any thread. The struct owns all of them except the options and the origin. */
#pragma once

#include "admin/commands.h"
#include "base/crash_table.h"
#include "daemon/fault.h"
#include "extension_slot.h"
#include "group_lookup.h"
#include "healer.h"
#include "holder_file.h"
#include "incomplete_file.h"
#include "liveness.h"
#include "restart/intake.h"
#include "restart/origin.h"
#include "restart/successor.h"
#include <pthread.h>
#include <stdatomic.h>

struct daemon {
        struct options *options;
        const struct origin *origin;
        struct liveness liveness;
        struct guardian *guardian;
        struct rundir *rundir;
        struct metrics *metrics;
        struct trace_ring *trace;

        struct shared_state *state;
        struct store *store; /* as opened; healing replaces it: see engine_store */
        struct store_loaded loaded;
        bool looks;         /* sound, but never written: by --read-only, or by its filesystem */
        unsigned new_files; /* bit mask of the database files that this start created */
        char boot_id[64];
        bool exchanged;        /* an earlier daemon has healed the database but not reported it */
        struct healer *healer; /* NULL unless there is something to heal or to report */
        struct watermark_file *watermark; /* NULL if standalone */
        struct net *net;
        int network;           /* see service_take_network; -1: none */
        struct intake *intake; /* NULL if standalone */
        uint64_t incarnation;
        struct engine *engine;
        bool engine_started;
        struct conflicts *conflicts;

        struct fs *fs;
        struct incomplete_file *incomplete;
        struct holder_file *holders; /* NULL if standalone */
        struct feed *feed;
        bool feed_begun;
        struct missed
                *missed; /* the runner's, from a takeover until the kernel's caches are dropped */
        _Atomic(struct fuse_edge *) edge; /* NULL until mounted */
        _Atomic(struct herald *) herald;  /* NULL if remote changes are not replayed for inotify */

        struct ctl_server *ctl;
        struct group_lookup *group; /* until control_group is known */
        struct cluster cluster;
        struct report_sources report;
        struct command_targets admin;
        struct extension_slot extension;

        struct {
                _Atomic bool busy;  /* from the request to the reply */
                _Atomic int client; /* has asked, and the main loop has not begun; else -1 */
                uint64_t timeout_ms;
        } restart;
        struct resume *resume; /* until the restart that started this daemon is answered */
        struct {
                struct crash_table *table; /* NULL: the mount does not survive a crash */
                struct crash_record *record;
                struct watermark_file *watermark; /* in the table; NULL unless standalone */
                bool recovered;                   /* see struct fuse_edge_config */
        } crash;
        struct recovery *recovery; /* while the mount of a crashed daemon is taken over */

        int wake;       /* waker of the main loop */
        int note_watch; /* see engine/note.h; -1: none */
        _Atomic bool stop, stopping;
        _Atomic int exit_status;
        uint64_t started_ms;

        pthread_mutex_t lock;
        pthread_cond_t changed;
        struct fdlist stop_clients; /* protected by lock: they wait for the end */
        bool primary;               /* protected by lock */
        char *reason;               /* protected by lock: why the node is not primary */
};

/* After a failed start, call daemon_stop to remove what the start created. */
errint_t daemon_start(struct daemon *d, struct fault *f);
errint_t daemon_stop(struct daemon *d, bool failed);
/* Any thread. The first nonzero status becomes the exit code. */
void daemon_request_stop(struct daemon *d, int exit_status);
void daemon_follow_group(struct daemon *d); /* admits control_group once it is known */

/* The steps of a start that daemon_resume shares. */
errint_t daemon_open_store(struct daemon *d, struct fault *f); /* starts the guardian first */
errint_t daemon_make_parts(struct daemon *d, struct repl_continuation continuation,
                           struct fault *f);
errint_t daemon_start_engine(struct daemon *d, struct fault *f);
errint_t daemon_start_ctl(struct daemon *d, int listener, struct fault *f); /* -1: a new one */
struct fuse_edge_config daemon_edge_config(struct daemon *d);
void daemon_guard_mount(struct daemon *d);
errint_t daemon_start_herald(struct daemon *d, struct fault *f);

/* daemon_store.c */
errint_t daemon_load_store(struct daemon *d, struct fault *f);
/* Tells the state machine if the daemon starts from a backup or a copy. `config` has its note. */
void daemon_note_restore(struct daemon *d, struct repl_config *config);
errint_t daemon_found_cluster(struct daemon *d, struct fault *f); /* if it is standalone */
bool daemon_heals(const struct daemon *d); /* its database is damaged, and peers may replace it */
void daemon_make_healer(struct daemon *d);
/* Runs the healer, and hands a new store to the other parts. Returns what healer_tick does. */
int daemon_heal(struct daemon *d);

/* restart.c */
#define RESTART_FAILED "not restarted, the old daemon is still running: %s"
void daemon_request_restart(void *daemon, int client, uint64_t timeout_ms); /* any thread */
/* Carries out a restart if one was requested. Does not return if that succeeds. */
void daemon_restart(struct daemon *d);
void daemon_restart_reply(int client, enum ctl_status status, const char *message); /* closes it */

/* resume.c. Reads the origin and the options from the handed-over state. Like daemon_resume, it
 * does not return from a failure that the old program can recover from. */
struct resume *resume_open(const struct successor_link *link, char **argv, struct origin *origin,
                           struct options *options);
int daemon_can_resume(const char *file); /* see PROBE_ARGUMENT; returns the exit code */
errint_t daemon_resume(struct daemon *d, struct fault *f); /* in place of daemon_start */
/* Answers the restart once the node can write again. Returns the milliseconds until the next call
 * is due, or -1 for never. */
int daemon_resume_finish(struct daemon *d);

/* recover.c. For this daemon's own crash: */
void daemon_make_crash_table(struct daemon *d);
void daemon_keep_mount(struct daemon *d);
/* From this number on, the database and memory may mean different inodes. UINT64_MAX: they agree.
 */
void daemon_record_lost_ino(struct daemon *d, uint64_t lost_ino);
void daemon_record_closing(struct daemon *d); /* the database is about to be closed for a restart */
/* For that of its predecessor. The first two leave d->recovery set if there is a mount to take
 * over; daemon_recover needs that. */
void daemon_recovery_find(struct daemon *d);                /* once the run directory is locked */
void daemon_recovery_check(struct daemon *d);               /* once the store is open */
errint_t daemon_recover(struct daemon *d, struct fault *f); /* the rest of the start */
void daemon_recovery_report_progress(struct daemon *d);     /* from now on, to that guardian */
void daemon_recovery_end(struct daemon *d); /* before the commit, the guardian goes on waiting */

/* Installs the engine's hooks. Call before the engine starts. */
void daemon_set_hooks(struct daemon *d);
/* The engine's backend for the request layer, completed with the calls into other modules. */
struct fs_backend daemon_backend(struct daemon *d);
