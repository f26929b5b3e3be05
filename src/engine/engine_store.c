/* engine_store.c: the store's thread and what the runner asks of it.
 *
 * Level none and filesystem: the runner writes out by itself, once the queue is empty: a page cache write. Level file: the store's thread
 * does, one flush for all that came meanwhile. Barriers: when asked for (fsync), after commit_interval with something unflushed, or
 * after commit_bytes. For lazy operations (lazy_paths.h), lazy_interval counts instead, at level none too.
 * Nothing is written while nothing changes.
 *
 * Between flushes, the thread takes the runner's jobs in their order: see enum job_place. */
#include "engine_internal.h"

#include "base/invariant.h"
#include "base/usdt.h"
#include "base/work_queue.h"

/* Best called after unlocking: on a busy processor, the thread would run at once and block on the lock. */
static void wake_store(struct engine *e) {
        (void)pthread_cond_signal(&e->store_cond);
}

/* --- what is known to be written and flushed; lock held */

/* For operations up to `written` that are not flushed. True: there is a new deadline. */
static bool start_intervals(struct engine *e, uint64_t written) {
        const bool other = e->dirty_since_ms == 0 && e->level == LEVEL_FILESYSTEM && MIN_OF(written, atomic_load(&e->lazy.last_other)) > e->flushed_seq;
        const bool lazy = e->lazy.since_ms == 0 && MIN_OF(written, atomic_load(&e->lazy.last_lazy)) > e->flushed_seq;

        if (other)
                e->dirty_since_ms = engine_now_ms(e);
        if (lazy)
                e->lazy.since_ms = engine_now_ms(e);
        return other || lazy;
}

void engine_mark_flushed(struct engine *e, uint64_t seq) {
        e->flushed_seq = MAX_OF(e->flushed_seq, seq);
        e->pending_flushed = MAX_OF(e->pending_flushed, seq);
        e->dirty_since_ms = 0;
        if (e->flushed_seq >= atomic_load(&e->lazy.last_lazy))
                e->lazy.since_ms = 0;
        if (start_intervals(e, atomic_load(&e->written_seq)))
                wake_store(e);
}

/* True: the store's thread must be woken, as it sleeps without this deadline. */
static bool mark_written(struct engine *e, uint64_t seq) {
        if (seq > atomic_load(&e->written_seq))
                atomic_store(&e->written_seq, seq);
        watermark_set_seq(e->config.watermark, atomic_load(&e->written_seq));
        e->pending_written = MAX_OF(e->pending_written, seq);
        return start_intervals(e, seq);
}

void engine_mark_written(struct engine *e, uint64_t seq) {
        if (mark_written(e, seq))
                wake_store(e);
}

/* --- jobs */

static void job_call(struct engine *e, void *ctx) {
        struct store_job *job = ctx;
        if (job->exclusive)
                e->exclusive--;
        if (job->is_database_work)
                e->store_work.database_work_running = false;
        job->done(e, job, job->error);
        engine_update_stall(e);
}

void engine_job_start(struct engine *e, struct store_job *job) {
        if (job->is_database_work) {
                INVARIANT(!e->store_work.database_work_running);
                e->store_work.database_work_running = true;
        }
        if (job->exclusive) {
                e->exclusive++;
                engine_update_stall(e);
        }
        engine_lock(e);
        job->next = NULL;
        *e->jobs_tail = job;
        e->jobs_tail = &job->next;
        engine_unlock(e);
        wake_store(e);
}

void waiters_done(struct waiter *w, errint_t error) {
        while (w) {
                struct waiter *next = w->next;
                w->done(w->ctx, error);
                free(w);
                w = next;
        }
}

/* --- writing out, barriers */

/* True: the store's thread must be woken. */
static bool write_out(struct engine *e) {
        struct store *store = e->config.store;
        uint64_t seq = 0, appended = atomic_load(&e->appended_seq);

        if (atomic_load(&e->troubled) || atomic_load(&e->failed) || appended == atomic_load(&e->written_seq))
                return false;
        if (e->level == LEVEL_FILE) { /* level: changed by the runner alone */
                if (e->asked_seq == appended)
                        return false;
                e->asked_seq = appended;
                engine_lock(e);
                e->store_work.want_write_out = true;
                engine_unlock(e);
                return true;
        }
        errint_t error = store->ops->write_out(store, &seq);
        if (error < 0) {
                engine_trouble(e, error, "writing the log");
                return false;
        }
        engine_lock(e);
        bool wake = mark_written(e, seq);
        engine_unlock(e);
        return wake;
}

void engine_write_out(struct engine *e) {
        if (write_out(e))
                wake_store(e);
}

void engine_want_barrier(struct engine *e, uint64_t seq) {
        bool wake = write_out(e);
        engine_lock(e);
        bool known = e->flushed_seq >= seq;
        if (known)
                e->pending_flushed = MAX_OF(e->pending_flushed, e->flushed_seq);
        else
                e->store_work.want_barrier = true;
        engine_unlock(e);
        if (wake || !known)
                wake_store(e);
}

/* The store's count of bytes goes back to zero when a barrier has begun there: one that is under way, or came in between, is the one that
 * was wanted, and no second one follows it for the same bytes. */
static void barrier_by_size(struct engine *e) {
        struct store *store = e->config.store;

        engine_lock(e);
        uint64_t moves = e->store_work.barrier_moves;
        engine_unlock(e);
        if (moves % 2 == 1 || !store->ops->wants_barrier(store))
                return;
        engine_lock(e);
        if (e->store_work.barrier_moves == moves) {
                e->store_work.want_barrier = true;
                (void)pthread_cond_signal(&e->store_cond);
        }
        engine_unlock(e);
}

void engine_settle(struct engine *e) {
        engine_write_out(e);
        if (atomic_load_explicit(&e->troubled, memory_order_relaxed) || atomic_load_explicit(&e->failed, memory_order_relaxed))
                return;
        if (e->level == LEVEL_FILESYSTEM)
                barrier_by_size(e);
        checkpoints_settle(e);
}

/* --- the thread */

#define GROUP_WAIT_MIN_NS UINT64_C(200000)
#define GROUP_WAIT_MAX_NS UINT64_C(2000000)

struct thread_trouble {
        errint_t error;
        const char *what;
};

static void trouble_call(struct engine *e, void *ctx) {
        struct thread_trouble *t = ctx;

        engine_trouble(e, t->error, t->what);
        free(t);
}

/* Lock held. */
static void thread_trouble(struct engine *e, errint_t error, const char *what) {
        struct thread_trouble *t = NEW(struct thread_trouble);

        *t = (struct thread_trouble){.error = error, .what = what};
        atomic_store(&e->troubled, true); /* keeps this thread still until the runner knows */
        engine_unlock(e);
        engine_post_call(e, trouble_call, t);
        engine_lock(e);
}

/* Whoever the last flush answered is about to come again: waits for as many, as long as a flush takes, so that they share the next.
 * A single writer never waits. Lock held. */
static void gather_group(struct engine *e) {
        uint64_t now = env_monotonic_ns(env_system());
        uint64_t until_ns = now + MIN_OF(MAX_OF(e->store_work.flush_ns, GROUP_WAIT_MIN_NS), GROUP_WAIT_MAX_NS);
        struct timespec until = env_until(until_ns);

        while (atomic_load(&e->appended_seq) < e->flushed_seq + e->store_work.group && !e->store_ending && now < until_ns) {
                (void)pthread_cond_timedwait(&e->store_cond, &e->lock, &until);
                now = env_monotonic_ns(env_system());
        }
}

static void thread_write_out(struct engine *e) {
        struct store *store = e->config.store;
        uint64_t seq = 0, before = e->flushed_seq;

        if (e->level == LEVEL_FILE)
                gather_group(e);
        e->store_work.want_write_out = false;
        engine_unlock(e);
        uint64_t began = env_monotonic_ns(env_system());
        errint_t error = store->ops->write_out(store, &seq);
        uint64_t took = env_monotonic_ns(env_system()) - began;
        engine_lock(e);
        if (error < 0) {
                thread_trouble(e, error, "writing the log");
                return;
        }
        engine_mark_written(e, seq);
        if (e->level == LEVEL_FILE) {
                histogram_add(&e->config.metrics->histograms[HISTOGRAM_FLUSH_LOG], took);
                USDT2(log_flushed, seq, took);
                e->store_work.flush_ns = took;
                e->store_work.group = seq > before ? seq - before : 0;
                engine_mark_flushed(e, seq);
        }
}

static void flushed(struct engine *e, uint64_t seq, uint64_t took) {
        histogram_add(&e->config.metrics->histograms[HISTOGRAM_FLUSH_BARRIER], took);
        USDT2(log_flushed, seq, took);
        engine_trace(e, "barrier: on disk up to %llu, in %llu us", (unsigned long long)seq, (unsigned long long)took / 1000u);
        engine_mark_flushed(e, seq);
}

static void thread_barrier(struct engine *e) {
        struct store *store = e->config.store;
        uint64_t seq = 0;

        e->store_work.want_barrier = false;
        e->dirty_since_ms = e->lazy.since_ms = 0;
        e->store_work.barrier_moves++;
        engine_unlock(e);
        uint64_t began = env_monotonic_ns(env_system());
        errint_t error = store->ops->barrier(store, &seq);
        uint64_t took = env_monotonic_ns(env_system()) - began;
        engine_lock(e);
        e->store_work.barrier_moves++;
        if (error < 0)
                thread_trouble(e, error, "flushing the log");
        else
                flushed(e, seq, took);
}

static void run_job(void *engine, void *item) {
        struct engine *e = engine;
        struct store_job *job = item;

        job->error = job->run(e, job);
        if (job->done)
                engine_post_call(e, job_call, job);
        else
                free(job);
}

static void thread_job(struct engine *e) {
        struct store_job *job = e->jobs;
        bool handed_over = false;

        if (!(e->jobs = job->next))
                e->jobs_tail = &e->jobs;
        engine_unlock(e);
        if (e->store_work.database_jobs && job->place == JOB_ALONE)
                work_queue_wait(e->store_work.database_jobs);
        else if (e->store_work.database_jobs && job->place == JOB_BESIDE_FLUSHES)
                handed_over = work_queue_add(e->store_work.database_jobs, job) == 0;
        if (!handed_over)
                run_job(e, job);
        engine_lock(e);
}

/* A twentieth early: so the flush is over within the interval. And ext4 commits its journal five seconds after the first write, too: what a
 * flush adds to that commit before it begins costs no second one, which a flush at the same moment does (12 KiB). */
static uint64_t due_ms(uint64_t since_ms, uint64_t interval_ms) {
        return since_ms == 0 ? UINT64_MAX : since_ms + interval_ms - interval_ms / 20u;
}

static uint64_t barrier_due_ms(const struct engine *e) {
        return MIN_OF(due_ms(e->dirty_since_ms, e->commit_interval_ms), due_ms(e->lazy.since_ms, e->lazy.interval_ms));
}

static bool interval_over(const struct engine *e) {
        return engine_now_ms(e) >= barrier_due_ms(e);
}

static bool thread_work(struct engine *e) {
        bool may_write = !atomic_load(&e->troubled) && !atomic_load(&e->failed);

        if (may_write && e->store_work.want_write_out)
                thread_write_out(e);
        else if (may_write && (e->store_work.want_barrier || interval_over(e)))
                thread_barrier(e);
        else if (e->jobs)
                thread_job(e);
        else
                return false;
        return true;
}

void *engine_store_main(void *arg) {
        struct engine *e = arg;

        e->store_work.database_jobs = work_queue_new("store-db", run_job, e, -1);
        engine_lock(e);
        for (;;) {
                if (thread_work(e)) {
                        /* Results pass through the engine's thread if nobody is the runner: this one has flushes to do. */
                        if (!e->running && engine_has_work(e)) {
                                e->handover = true;
                                engine_unlock(e); /* as for wake_store() */
                                (void)pthread_cond_signal(&e->engine_cond);
                                engine_lock(e);
                        }
                        continue;
                }
                if (e->store_ending)
                        break;
                if (barrier_due_ms(e) == UINT64_MAX || atomic_load(&e->troubled) || atomic_load(&e->failed)) {
                        (void)pthread_cond_wait(&e->store_cond, &e->lock);
                } else {
                        struct timespec until = engine_deadline(barrier_due_ms(e));
                        (void)pthread_cond_timedwait(&e->store_cond, &e->lock, &until);
                }
        }
        engine_unlock(e);
        work_queue_free(steal_pointer(&e->store_work.database_jobs));
        return NULL;
}

struct waiter *waiter_new(void (*done)(void *ctx, errint_t error), void *ctx) {
        struct waiter *w = NEW(struct waiter);
        w->done = done;
        w->ctx = ctx;
        w->seq = UINT64_MAX;
        return w;
}

void engine_set_commit_interval(struct engine *e, uint64_t ms) {
        engine_lock(e);
        e->commit_interval_ms = ms;
        (void)pthread_cond_signal(&e->store_cond);
        engine_unlock(e);
}

void engine_set_lazy(struct engine *e, const char *patterns, const char *mountpoint, uint64_t interval_ms) {
        const bool changed = lazy_paths_set(e->lazy.paths, patterns, mountpoint);

        engine_lock(e);
        e->lazy.interval_ms = interval_ms;
        e->store_work.want_barrier |= changed && e->lazy.since_ms != 0; /* what waits may not be lazy any more */
        engine_unlock(e);
        wake_store(e);
}

/* --- the end: this thread is the only one left */

errint_t engine_bring_home(struct engine *e) {
        for (;;) {
                engine_kick(e, UINT32_MAX);
                engine_lock(e);
                bool worked = thread_work(e);
                engine_unlock(e);
                if (!worked)
                        break;
        }
        return atomic_load(&e->failed) && !atomic_load(&e->unrepaired) ? -EROFS : engine_close_store(e);
}
