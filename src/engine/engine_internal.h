/* engine_internal.h: what the engine's files share.
 *
 *   engine.c          the queue, the runner, one step of the machine
 *   backend.c         what the request layer calls
 *   submit.c          requests, from their submission to their answer
 *   engine_effects.c  carrying out effects; the transport's callbacks
 *   engine_store.c    the store's thread: write-outs, barriers, and the queue of jobs
 *   checkpoints.c     when a checkpoint begins, and who waits for it
 *   trouble.c         a store that fails or has no room
 *   engine_jobs.c     what the store does while nothing is stepped
 *   engine_repair.c   scrubs and repairs
 *   erase.c           writing the files anew after `history forget`
 *   engine_timer.c    the engine's own thread
 *   engine_life.c     making, stopping, status
 *   engine_latency.c  where the time of an operation goes */
#pragma once

#include "checkpoints.h"
#include "disk_watch.h"
#include "engine/engine.h"
#include "engine_store.h"
#include "erase.h"
#include "lazy_paths.h"
#include "maintenance.h"
#include "request_table.h"
#include "submit.h"
#include "trouble.h"

#include <glib.h>
#include <pthread.h>

#define ENGINE_TIMERS 64u         /* ids of EFFECT_ARM */
#define ENGINE_BUDGET 256u        /* steps of a borrowed thread before it hands over */
#define ENGINE_JOB_TRIES 3u       /* of an exclusive job, with a rescue between */
#define ENGINE_SETTLE_EVERY 64u   /* steps between write-outs while the queue does not run empty */
#define ENGINE_RETRY_MS 1000u     /* between checkpoints on a full disk */
#define ENGINE_WAITING_MAX 4096u  /* events that may wait for room: beyond that, the node leaves the group until it has room */
#define ENGINE_DISK_FULL "the disk that holds the database is full: free some space, and the node resumes automatically"
#define ENGINE_STOP_MS 10000u     /* for a stuck store, before stop goes on without it */

enum event_kind { EVENT_REPL, EVENT_REQUEST, EVENT_CALL };
struct event {
        struct event *next;
        uint64_t came_ns; /* of a delivery in a cluster; else 0 */
        enum event_kind kind;
        struct repl_event repl;
        struct engine_request *request;
        void (*call)(struct engine *e, void *ctx); /* runs as the runner */
        void *call_ctx;
        uint8_t data[]; /* what repl points to */
};
struct event_queue {
        struct event *first, **tail;
        size_t n;
};

static inline void queue_init(struct event_queue *q) {
        q->first = NULL;
        q->tail = &q->first;
        q->n = 0;
}

static inline void queue_push(struct event_queue *q, struct event *ev) {
        ev->next = NULL;
        *q->tail = ev;
        q->tail = &ev->next;
        q->n++;
}

static inline struct event *queue_pop(struct event_queue *q) {
        struct event *ev = q->first;
        if (ev && !(q->first = ev->next))
                q->tail = &q->first;
        q->n -= ev != NULL;
        return ev;
}

struct message { /* refused by the transport; sent again in order */
        struct message *next;
        size_t len;
        uint8_t data[];
};

/* Lazy operations have a deadline of their own, and start none by commit_interval. */
struct lazy_flush {
        struct lazy_paths *paths;
        _Atomic uint64_t last_lazy, last_other; /* sequences; written by the runner */
        uint64_t since_ms, interval_ms;         /* under the engine's lock; since_ms 0: none waits */
};

struct engine {
        struct engine_config config;
        struct engine_hooks hooks;
        struct net *net;
        struct state *shared; /* the state itself; its lock is config.state's */
        uint32_t node;

        pthread_mutex_t lock;
        pthread_cond_t engine_cond, store_cond, quiet_cond;
        /* All protected by lock: */
        bool running;  /* somebody is the runner */
        bool stalled;  /* written by the runner alone: only urgent events pass */
        bool handover; /* the engine's thread should become the runner */
        bool ending, store_ending, left; /* left: the machine has finished */
        struct event_queue urgent, queue;
        uint64_t pending_written, pending_flushed, pending_invalidated; /* 0: none; coalesced events */
        uint64_t timer_at[ENGINE_TIMERS], tick_at;                      /* 0: not armed */
        uint64_t sleeps_until;                                          /* of the engine's thread; 0: it is awake */
        bool ticking;                                                   /* a thread is in hooks.tick */
        struct store_job *jobs, **jobs_tail;
        uint64_t dirty_since_ms; /* 0: all is on the medium, or the level does not ask for it */
        uint64_t flushed_seq;    /* known to be on the medium */
        uint64_t commit_interval_ms;
        struct lazy_flush lazy;
        _Atomic enum sync_level level;
        bool quiescing;
        _Atomic bool waits_for_room; /* stalled until a checkpoint finds room */
        char store_reason[480];

        pthread_t engine_thread, store_thread;
        bool started;
        uint32_t told_node; /* the transport thread's own: as net told it; 0: not yet */

        struct repl *repl;          /* protected by repl_lock */
        pthread_mutex_t repl_lock; /* held for a step and for status alone; inside the state's lock */

        struct submissions submissions;
        struct store_work store_work;
        struct trouble trouble;
        struct request_table *requests;
        struct disk_watch *watch; /* NULL: standalone */

        /* The runner's own: */
        bool opened; /* REPL_START was stepped */
        _Atomic uint64_t appended_seq, written_seq; /* written by the runner, shown in status */
        unsigned exclusive;        /* jobs that are not done */
        struct store_job *replacing; /* another history is stored, the kernel's caches are not clear of the old one yet */
        uint64_t all_serial, all_cleared;
        struct checkpoints checkpoints;
        struct maintenance maintenance;
        struct erase erase;
        uint64_t asked_seq;        /* write-out asked of the store's thread */
        struct message *unsent, **unsent_tail;
        _Atomic size_t unsent_n; /* written by the runner, shown in status */
        unsigned since_settle;
        uint64_t stable_seq; /* as the machine said last */
        uint64_t now_ns;                /* of the event that is being stepped */
        struct engine_latency *latency; /* NULL: standalone */

        _Atomic bool accepts; /* primary, or about to be: requests are taken */
        _Atomic bool patient;  /* only requests with SUBMIT_PATIENT are taken */
        _Atomic bool outvoted; /* it has been in a minority since it was last primary */
        _Atomic bool ring_stalled;
        _Atomic bool lacks_tree;
        _Atomic uint64_t primary_epoch; /* 0: not primary */
        _Atomic unsigned early_answers;
        _Atomic bool hides_adoptions;
        _Atomic bool troubled, failed; /* of the store */
        _Atomic bool unrepaired;       /* both of them, until a repair succeeds; written under lock */
        struct engine_repair *repair;  /* NULL: the store is never repaired */
        _Atomic bool damaged;          /* failed, but the machine runs until hooks.rebuild has been tried */
};

/* For what is rare: formatting takes longer than many operations. */
#define engine_trace(e, ...) ((e)->config.trace ? trace_at((e)->config.trace, env_monotonic_ns((e)->config.env), __VA_ARGS__) : (void)0)

static inline uint64_t engine_now_ms(const struct engine *e) { return env_monotonic_ns(e->config.env) / 1000000u; }
/* What a timed wait on one of the engine's conditions takes: they go by the monotonic clock. */
static inline struct timespec engine_deadline(uint64_t ms) { return env_until(ms * 1000000u); }
static inline void engine_lock(struct engine *e) { (void)pthread_mutex_lock(&e->lock); } /* a default mutex used rightly does not fail */
static inline void engine_unlock(struct engine *e) { (void)pthread_mutex_unlock(&e->lock); }

/* As the runner: no database work is under way, nor an exclusive job: the state may be another history by now, of which the store knows
 * nothing before that job has told it. */
static inline bool engine_may_checkpoint(const struct engine *e) { return !e->store_work.database_work_running && e->exclusive == 0; }

/* As the runner: trouble that no checkpoint is ending yet, nor could a moment ago. */
static inline bool engine_wants_rescue(const struct engine *e) {
        return atomic_load_explicit(&e->troubled, memory_order_relaxed) && !atomic_load_explicit(&e->failed, memory_order_relaxed) &&
               engine_may_checkpoint(e) && !e->trouble.no_room;
}

static inline void engine_suspend_net(struct engine *e, bool on) {
        if (e->net->ops->suspend)
                e->net->ops->suspend(e->net, on);
}

/* engine.c */
struct event *event_new(enum event_kind kind, size_t extra);
void engine_post(struct engine *e, struct event *ev, bool urgent);       /* may become the runner */
void engine_post_async(struct engine *e, struct event *ev, bool urgent); /* never does */
void engine_post_first(struct engine *e, struct event *ev);              /* likewise; ahead of all that is not urgent */
void engine_post_call(struct engine *e, void (*call)(struct engine *e, void *ctx), void *ctx); /* urgent, asynchronous */
void engine_post_queued_call(struct engine *e, void (*call)(struct engine *e, void *ctx), void *ctx);
void engine_kick(struct engine *e, unsigned budget); /* become the runner if there is work and nobody runs; with lock not held */
void engine_run(struct engine *e, unsigned budget);  /* is the runner; returns when it no longer is */
void engine_step(struct engine *e, const struct repl_event *ev);
void engine_deliver(struct engine *e, struct repl_event *ev); /* may become the runner; the message is borrowed for the call */
bool engine_has_work(const struct engine *e); /* lock held */
bool engine_become_runner_if_idle(struct engine *e);             /* true: the caller is the runner, and nothing is queued */
void engine_post_for_runner(struct engine *e, struct event *ev); /* if that has failed; only a standalone node may become the runner */
void engine_run_event(struct engine *e, struct event *ev);       /* runner; frees it */
void engine_run_after_request(struct engine *e);                 /* runner; returns when it no longer is */
uint64_t engine_step_now_ms(struct engine *e);                   /* runner */
/* engine_effects.c */
void effects_run(struct engine *e, const struct repl_effects *effects);
void effects_resend(struct engine *e, void *ctx);
void effects_drop_unsent(struct engine *e);
/* engine_life.c */
void engine_meet_node(struct engine *e); /* the transport's thread, before its first event: it knows the node now */
/* engine_repair.c */
bool engine_is_damaged(const struct engine *e);
void engine_check_files(struct engine *e);    /* any thread, before a barrier request */
void engine_watch_store(struct engine *e, struct store *store); /* for damage, if repairs are enabled */
void engine_start_repair(struct engine *e);   /* runner, in trouble, when it may checkpoint */
void engine_abandon_repair(struct engine *e); /* runner: the store has failed for good */
void engine_remember_note(struct engine *e, const uint8_t note[REPL_NOTE_SIZE]); /* the store's thread */
errint_t engine_close_store(struct engine *e); /* the last checkpoint and the last scrub */
/* engine_jobs.c: all as the runner */
void engine_persist(struct engine *e, const struct repl_effect *f);
void engine_replace(struct engine *e, const struct repl_effect *f);
void engine_save(struct engine *e, const struct repl_effect *f);
void engine_note(struct engine *e, const struct repl_effect *f);
void engine_keep_conflicts(struct engine *e);
void engine_keep_lost(void *engine, const struct op *op); /* any thread: fs_backend.keep_lost */
void engine_read_log(struct engine *e, const struct repl_log_read *read);
/* engine_latency.c: as the runner; nothing of it where latency is NULL */
struct engine_latency *latency_new(void);
void latency_free(struct engine_latency *l);
void latency_sent(struct engine *e, const void *data, size_t len);
void latency_event(struct engine *e, const struct repl_event *ev, uint64_t came_ns); /* is about to be stepped */
enum arrival latency_arrival(const struct engine *e, const struct op *op); /* which is being applied */
void latency_applied(struct engine *e, const struct repl_effect *f);
void latency_written(struct engine *e, uint64_t seq);
void latency_invalidated(struct engine *e, uint64_t seq);
void latency_stable(struct engine *e, const struct repl_effect *f); /* a request is answered */
void latency_role(struct engine *e, bool primary);
/* engine_timer.c */
void *engine_thread_main(void *arg);
bool engine_tick_if_due(struct engine *e); /* lock held, and released meanwhile. Also for the disk watch */
void timer_arm(struct engine *e, unsigned id, uint64_t at_ms);

/* After each step, with the state and the machine locked: updates what engine_has_tree says. */
void engine_review_tree(struct engine *e);
