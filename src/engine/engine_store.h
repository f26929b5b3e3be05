/* engine_store.h (private to engine): the store's thread, and what the runner asks of it.
 *
 * The thread writes the log out at level `file`, makes barriers, and runs jobs, in this order of
 * priority. engine_store.c says when it flushes. */
#pragma once

#include "engine/engine.h"

struct work_queue;

/* The store's thread takes all jobs in their order. */
enum job_place {
        JOB_BETWEEN_FLUSHES, /* it runs the job itself */
        JOB_BESIDE_FLUSHES,  /* it hands the job to the database's thread, and goes on */
        JOB_ALONE,           /* it runs the job itself, once the database's thread is idle */
};

struct store_job {
        struct store_job *next;
        errint_t (*run)(struct engine *e, struct store_job *job); /* as `place` says */
        /* Called as the runner, and frees the job. NULL: it is just freed. */
        void (*done)(struct engine *e, struct store_job *job, errint_t error);
        enum job_place place;
        bool exclusive; /* the runner steps nothing until it is done */
        /* A checkpoint, a step of maintenance or a repair. Only one of these runs at a time. */
        bool is_database_work;
        unsigned tries;
        errint_t error;
        struct engine_level level;  /* set_level */
        uint64_t promised, adopted; /* persist, replace */
        bool has_cluster_id;
        uint8_t cluster_id[CLUSTER_ID_SIZE]; /* persist, found */
        uint64_t seq;                        /* position that a checkpoint captured */
        enum store_checkpoint_kind kind;     /* checkpoint */
        struct repl_log_read read;           /* read_log */
        uint64_t tag; /* replace: the serial of its invalidation; save: the machine's */
        struct store *rebuilt;
        struct discarded *discarded;  /* save */
        bool backup;                  /* save */
        uint8_t note[REPL_NOTE_SIZE]; /* note */
        bool flush;                   /* note */
        struct waiter *waiters;       /* checkpoint, set_level, found */
};

struct waiter {
        struct waiter *next;
        void (*done)(void *ctx, errint_t error);
        void *ctx;
        /* A checkpoint that has this operation is enough. UINT64_MAX: it must begin later. */
        uint64_t seq;
        bool (*gives_up)(void *ctx); /* see engine_try_checkpoint; may be nullptr */
};

/* Only engine_store.c changes it, once the engine is made. */
struct store_work {
        /* Protected by the engine's lock: */
        bool want_write_out, want_barrier;
        uint64_t barrier_moves; /* barriers begun and ended: odd while one is under way */
        uint64_t group;         /* level file: operations that the last flush answered */
        uint64_t flush_ns;      /* and how long it took */

        struct work_queue *database_jobs; /* the store's thread's own; NULL when that has ended */
        struct position
                backed_up; /* likewise: of the tree that is about to be replaced, or zeros */

        /* The runner's own: a job with is_database_work was started, and `done` is still to come.
         */
        bool database_work_running;
};

void *engine_store_main(void *arg);
errint_t engine_bring_home(struct engine *e); /* after the threads have ended: the clean stop */

/* The runner. */
void engine_settle(struct engine *e); /* begins the write-out, barrier or checkpoint that is due */
void engine_write_out(struct engine *e);
void engine_want_barrier(struct engine *e, uint64_t seq);
void engine_job_start(struct engine *e, struct store_job *job);

/* With the engine's lock held. */
void engine_mark_written(struct engine *e, uint64_t seq);
void engine_mark_flushed(struct engine *e, uint64_t seq);

struct waiter *waiter_new(void (*done)(void *ctx, errint_t error), void *ctx);
void waiters_done(struct waiter *w, errint_t error); /* answers and frees the whole list */
