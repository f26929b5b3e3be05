/* node.h: one simulated node: a disk, a daemon (store, machine, request layer) with the driver that coteried has, and the cache of its kernel. */
#pragma once

#include "local_mode.h"
#include "side_files.h"
#include "sim.h"
#include "simdisk.h"

#define SIM_CLUSTER_ID "simulated group"

struct record; /* history.h */

struct pending_event { /* for the machine, in order */
        struct pending_event *next;
        struct repl_event ev;
        struct request *request;
        uint8_t data[];
};
struct request {
        uint64_t token;
        enum repl_request_kind kind;
        bool from_fs;
        struct fence *fence;
        unsigned flags;
        bool ordered, is_member;
        const struct record *last_early; /* anywhere, when it began */
        struct position upto;
        bool overtaken; /* its node discarded changes while it waited */
        void (*done)(void *ctx, const struct op_result *result);
        void *ctx;
        uint64_t begun, frontier; /* us; what had been acknowledged anywhere when it began */
        uint64_t *ret_number;     /* NULL, or where its number goes */
        uint64_t applied;         /* here, when the machine got it */
        struct op_origin origin;
        uint8_t *head, *payload;
        size_t head_len;
        struct op_payload form;
};
struct message {
        struct message *next;
        size_t len;
        uint8_t data[];
};

enum job_kind { JOB_WRITE_OUT, JOB_BARRIER, JOB_PERSIST, JOB_REPLACE, JOB_CHECKPOINT, JOB_READ_LOG };
struct job {
        enum job_kind kind;
        enum store_checkpoint_kind checkpoint;
        uint64_t promised, adopted, seq;
        struct repl_log_read read;
        bool has_cluster_id;
        uint8_t cluster_id[16];
        struct record *replaced; /* the state that it stores, if a takeover has overtaken the job */
};

#define SIM_RUN_DIR "/run" /* on the node's disk; a power cut empties it */

struct node {
        struct sim *sim;
        unsigned i;
        /* the machine room: survives the daemon */
        bool powered, paused;
        uint64_t boot, pids;
        uint64_t lost_early_in; /* the life in which it lost an answered change that no fsync has reported */
        uint64_t highest_adopted; /* in any life */
        uint8_t last_datagram[SIM_NODES_MAX][REPL_DATAGRAM_SIZE]; /* by receiver */
        struct simdisk *disk;          /* sqlite */
        struct store_backing *backing; /* memory */
        struct side_files files;
        struct local_mode local_mode;
        bool amnesia; /* may have forgotten since it last was in S: power cut below level file, or a wiped disk */
        uint64_t slow_disk_us, stuck_until, slow_until, slow_kernel_until;
        bool damaged; /* its state was changed behind its back, and is not yet replaced */
        uint64_t damaged_at;
        int64_t clock_offset_ms; /* of its wall clock */
        /* Its monotonic clock: it stood at clock_here when the world's stood at clock_world (us), and runs so much fast. */
        uint64_t clock_started, clock_here, clock_world;
        int64_t clock_ppm;

        /* the daemon; all of it goes with the process */
        bool up, dying; /* dying: what is asked of it now is answered into the void */
        uint64_t life; /* counts deaths: what was planned for an earlier life is dropped */
        struct metrics metrics;
        struct store *store;
        struct shared_state *shared;
        struct state *state;
        struct fs *fs;
        struct repl *repl;
        struct repl_config repl_config;
        struct quorum quorum; /* of its connection to corosync */
        struct quorum_verdict verdict; /* the last one */
        struct pending_event *events, **events_tail;
        bool running, stalled;
        uint64_t pending_written, pending_flushed, pending_invalidated;
        GHashTable *requests;
        uint64_t next_token;
        struct pending_event *input, **input_tail; /* what corosync has for the daemon */
        bool input_busy;
        struct message *unsent, **unsent_tail;
        uint64_t refuse_until;
        struct job *jobs[64];
        unsigned n_jobs;
        bool job_busy, checkpoint_open, troubled, failed, write_out_asked, full, no_room;
        uint64_t appended, written, flushed, dirty_since;
        uint64_t timer_at[4], tick_at;
        bool primary, settling, patient;
        bool losing; /* in this step, a takeover discards changes that it has answered early */
        uint64_t primary_epoch;
        uint64_t epoch;
        struct record *record; /* of the state */
        uint64_t conflicts, takeovers, leaps;

        /* what a restart must find again */
        struct record *kept_written, *kept_flushed;
        struct record *storing; /* `replaced` of the job that is running */
        struct record *lost_written, *lost_flushed; /* what its disk held before the last power cut took some of it */

        /* the kernel: what it may answer by itself */
        GHashTable *cache; /* ino -> struct cached */
        uint64_t invalidate_at;
};

void nodes_new(struct sim *s);
void nodes_free(struct sim *s);
void nodes_found_cluster(struct sim *s); /* node 1 founds, the others are empty and join */

/* What the world does. */
void node_boot(struct node *x);          /* power on: corosync and daemon start */
void node_daemon_start(struct node *x);
void node_daemon_kill(struct node *x);
void node_daemon_stop(struct node *x);   /* SIGTERM: leaves, clean stop */
void node_daemon_pause(struct node *x, bool paused);
void node_shut_down(struct node *x, bool corosync_first); /* in good order: the disk loses nothing */
void node_power_cut(struct node *x);
void node_wipe(struct node *x);          /* while it is off: a new, empty disk */
void node_damage(struct node *x);        /* one attribute of its tree in memory changes, as by a broken bit */
uint64_t node_now_ms(const struct node *x);                    /* by its own clock; never 0: that means `not armed` */
uint64_t node_us_until(const struct node *x, uint64_t at_ms);  /* in the world's time */
void node_clock_rate(struct node *x, int64_t ppm);
bool node_synced(const struct node *x);  /* a member of S in a primary view, as it sees itself */

/* What the net tells. */
void node_net_view(struct sim *s, unsigned i, struct repl_ring ring, const struct repl_member *members, size_t n);
void node_net_deliver(struct sim *s, unsigned i, struct repl_member sender, const void *p, size_t n);
void node_net_quorum(struct sim *s, unsigned i, struct repl_ring ring, uint32_t nodes, unsigned extra_votes);
void node_net_writable(struct sim *s, unsigned i);
void node_net_closed(struct sim *s, unsigned i);

/* Within the driver (node.c, driver.c, backend.c, disk.c). */
struct planned { /* for a moment later in the same life; free() */
        struct node *x;
        uint64_t life, value;
};
struct planned *node_plan(struct node *x, uint64_t value);
struct node *node_planned(const struct planned *p, uint64_t *ret_value); /* NULL: it has died since */
void driver_post(struct node *x, struct pending_event *ev);
struct pending_event *driver_event(enum repl_event_kind kind, size_t extra);
void driver_run(struct node *x);
void driver_backend(struct node *x, struct fs_backend *ret);
void driver_resend(struct node *x);
/* An operation that is not the request layer's. */
void driver_submit(struct node *x, const struct op *op, void (*done)(void *ctx, const struct op_result *result), void *ctx, uint64_t *ret_number);
void driver_barrier(struct node *x, void (*done)(void *ctx, const struct op_result *result), void *ctx); /* likewise */
void driver_refuse_waiting(struct node *x, errint_t error);
void driver_clear(struct node *x); /* death: forgets everything planned */
void request_free(struct request *q);
void disk_job(struct node *x, const struct job *job);
void disk_write_out(struct node *x);
void disk_want_barrier(struct node *x, uint64_t seq);
void disk_settle(struct node *x);
void disk_finish(struct node *x); /* before a clean stop: what is queued, in its order, as the store's thread does it */
void disk_trouble(struct node *x, errint_t error);
void disk_update_stall(struct node *x);
void disk_start(struct node *x);
errint_t disk_open_store(struct node *x, struct store_loaded *ret);

/* The kernel's cache. */
struct cached {
        uint64_t value, size;
};
bool cache_get(struct node *x, uint64_t ino, struct cached *ret);
void cache_put(struct node *x, uint64_t ino, uint64_t value, uint64_t size);
void cache_invalidate(struct node *x, const struct change_set *changes);
void cache_clear(struct node *x);
