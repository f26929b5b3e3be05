/* notify_monitor.c: pauses directories whose names cannot be invalidated now, and keeps paused
 * requests from blocking that invalidation. See notify.h and pause.h. */
#include "notify_internal.h"

#include "base/env.h"
#include "base/proc.h"

#include <signal.h>

#define MONITOR_NS UINT64_C(2000000)
#define MONITOR_MAX_NS                                                                             \
        UINT64_C(50000000)                  /* a longer gap between two checks counts as this much \
                                             */
#define SUSPECT_NS      UINT64_C(10000000)  /* a paused request may be what blocks the directory */
#define FIRST_NS        UINT64_C(100000000) /* the same, where nodes have not collided */
#define APPLIED_NS      UINT64_C(1000000000) /* a reply is taken as applied by then */
#define HERALD_BUSY_NS  UINT64_C(500000000)  /* after a request, the herald counts as busy */
#define REPLAY_SLOWDOWN 10u
#define PAUSED_MAX_NS   UINT64_C(5000000000) /* any paused request is restarted after this */

/* What the monitor knows of a lane while it does not hold the lock. */
struct lane_snapshot {
        uint64_t dir;
        const struct slot *slot;
        uint64_t running_ns;     /* for how long the slot has been at its task */
        uint64_t seq, waited_ns; /* of the oldest change set that waits for the lane */
        uint64_t age_ns;         /* of its oldest task */
        bool awaited, paused, wants_pause, replays;
};

static struct lane_snapshot snapshot_of(const struct notify *n, const struct lane *lane,
                                        uint64_t now) {
        const struct task *first = lane->tasks.head;
        struct lane_snapshot v = {.dir = lane->dir,
                                  .slot = lane->slot,
                                  .running_ns = lane->slot ? now - lane->slot->started_ns : 0,
                                  .awaited = lane->awaited > 0,
                                  .paused = lane->paused > 0,
                                  .wants_pause = lane->wants_pause,
                                  .replays = first && !name_is_ready(n, first)};
        if (first && now > first->queued_ns)
                v.age_ns = now - first->queued_ns;
        const struct task *t = v.awaited ? lane->tasks.head : NULL;
        while (t && !t->batch)
                t = t->next;
        if (t) {
                v.seq = t->batch->seq;
                v.waited_ns = now > t->queued_ns ? now - t->queued_ns : 0;
        }
        return v;
}

static bool is_blocked(const struct slot *s) {
        return s && atomic_load(&s->sending) && proc_state_read(s->stat_fd) != 'R';
}

static bool needs_pause(struct notify *n, const struct lane_snapshot *v) {
        if (v->wants_pause && v->waited_ns < notify_full_patience_ns(n) &&
            retries_running(n->edge->retries, v->dir, notify_now_ns()) &&
            !edge_req_holds(n->edge, v->dir))
                return false;
        const bool deferred_lock = deferred_holds_lock(n->edge->deferred);
        if (v->awaited && deferred_lock && is_blocked(v->slot))
                return true;
        if (!v->awaited || v->wants_pause || v->waited_ns < NOTIFY_NAME_WAIT_NS)
                return v->awaited && v->wants_pause;
        if (v->waited_ns >= notify_patience_ns(n, NOTIFY_NAME_WAIT_NS)) {
                notify_vexed(n, v->waited_ns);
                return true;
        }
        if (v->slot && !is_blocked(v->slot))
                return false;
        if (deferred_lock)
                return true;
        bool indirect = v->waited_ns >= NOTIFY_ROUNDABOUT_NS;
        uint64_t since_ns = indirect ? notify_now_ns() - NOTIFY_ROUNDABOUT_NS : 0;
        if (!edge_req_needs(n->edge, v->seq, v->dir, since_ns))
                return false;
        dentries_collided(n->edge->dentries, v->dir);
        return true;
}

/* Change sets stop waiting for the lane's tasks; path walks wait for them instead. */
static void pause_lane(struct notify *n, uint64_t dir) {
        g_autoptr(GPtrArray) batches = g_ptr_array_new();
        (void)pthread_mutex_lock(&n->lock);
        struct lane *lane = lane_find(n, dir);
        if (lane && lane->awaited > 0 && lane->paused == 0)
                metric_add(n->edge->config.metrics, METRIC_LOOKUP_PAUSES, 1);
        for (struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next) {
                if (!t->batch)
                        continue;
                g_ptr_array_add(batches, steal_pointer(&t->batch));
                t->paused = true;
                lane->awaited--;
                lane->paused++;
                pause_begin(n->edge->pauses, dir);
        }
        if (lane)
                lane->wants_pause = false;
        (void)pthread_mutex_unlock(&n->lock);
        if (batches->len == 0)
                return;
        notify_inode_once(n, dir, 0, 0);
        (void)pthread_mutex_lock(&n->lock);
        for (guint i = 0; i < batches->len; i++)
                batch_settle(n, batches->pdata[i]);
        batches_drain(n);
        (void)pthread_mutex_unlock(&n->lock);
}

/* While a lane waits for a replay, none of its threads shows whether the directory is locked. */
static void probe_lane(struct notify *n, uint64_t dir) {
        (void)pthread_mutex_lock(&n->lock);
        struct lane *lane = lane_find(n, dir);
        if (lane) {
                lane->probe = true;
                (void)pthread_cond_signal(&n->name_work);
        }
        (void)pthread_mutex_unlock(&n->lock);
}

/* Another request has held the lock since, or the thread that got the reply has gone on. */
static bool is_applied(struct notify *n, const struct lane *lane, struct dentry_value cached) {
        if (cached.stamp <= lane->applied_stamp)
                return true;
        return cached.pid > 0 && (pause_holds_thread(n->edge->pauses, lane->dir, cached.pid) ||
                                  (kill(cached.pid, 0) < 0 && errno == ESRCH));
}

/* Returns as revalidation_result does; -EBUSY: the name waits for a replay; -ETIME: a reply about
 * it may still be on its way into the kernel, and would outlast a revalidation. */
static errint_t revalidate_task(struct notify *n, const struct lane *lane, struct task *t,
                                bool last_try) {
        struct dentry_name name = task_name(t);
        struct dentry_value cached;
        if (t->revalidation) {
                errint_t r = revalidation_result(t->revalidation);
                if (r == 0)
                        dentries_remove(n->edge->dentries, name, t->stamp);
                return r;
        }
        if (!name_is_ready(n, t))
                return -EBUSY;
        if (!dentries_get(n->edge->dentries, name, &cached))
                return 0;
        if (cached.is_dir && moved_next_replay(n, cached.ino) != 0)
                return -EBUSY;
        if (!is_applied(n, lane, cached) &&
            !(last_try && notify_watched_ns(n) - t->queued_ns >= APPLIED_NS))
                return -ETIME;
        if (dentry_name_equal(name, dentry_listing(lane->dir)))
                return 0;
        t->stamp = cached.stamp;
        t->revalidation = revalidation_start(n->edge->revalidator, name);
        return -EINPROGRESS;
}

/* Ends the pauses of names that the kernel has revalidated. Returns the state of the next one. */
static errint_t revalidate_lane(struct notify *n, uint64_t dir, bool last_try) {
        errint_t r = 0;
        size_t done = 0;
        (void)pthread_mutex_lock(&n->lock);
        struct lane *lane = lane_find(n, dir);
        for (struct task *t = lane ? lane->tasks.head : NULL; t && r == 0; t = t->next) {
                r = t->paused ? revalidate_task(n, lane, t, last_try) : 0;
                if (t->paused && r == 0) {
                        t->paused = false;
                        lane->paused--;
                        done++;
                }
        }
        (void)pthread_mutex_unlock(&n->lock);
        while (done-- > 0)
                pause_end(n->edge->pauses, dir);
        return r;
}

/* A suspect may hold the lock that the invalidation waits for. */
static void unblock(struct notify *n, const struct lane_snapshot *v, struct pause_suspects suspects,
                    uint64_t now) {
        errint_t r = revalidate_lane(n, v->dir, suspects.last_try);
        /* A restarted call revalidates every name, which is a risk beside a move. Where nodes have
         * not collided, the lock's holder is more likely a slow reader or the herald. */
        bool due = v->age_ns >= FIRST_NS || dentries_contended(n->edge->dentries, v->dir);
        if (r < 0 && r != -EINPROGRESS && due)
                pause_restart(n->edge->pauses, v->dir, now - SUSPECT_NS,
                              r == -ETIME ? PAUSE_FIRST_TRIES : PAUSE_SUSPECTS);
}

/* Whoever holds the lock now got it after the kernel had applied all earlier replies. */
static bool check_holder(struct notify *n, uint64_t dir) {
        uint64_t now = notify_now_ns(), stamp = dentries_last_stamp(n->edge->dentries);
        if (!edge_req_holds(n->edge, dir))
                return false;
        pause_clear_suspects(n->edge->pauses, dir, now);
        (void)pthread_mutex_lock(&n->lock);
        struct lane *lane = lane_find(n, dir);
        if (lane)
                lane->applied_stamp = stamp;
        (void)pthread_mutex_unlock(&n->lock);
        return true;
}

static bool herald_is_busy(const struct notify *n) {
        return atomic_load(&n->edge->replay.asked_ns) + HERALD_BUSY_NS > notify_now_ns();
}

static void check_paused(struct notify *n, const struct lane_snapshot *v) {
        struct pause_suspects suspects = pause_suspects(n->edge->pauses, v->dir);
        uint64_t now = notify_now_ns();
        bool suspect = suspects.since_ns != 0 && suspects.since_ns + SUSPECT_NS <= now;
        if (suspect && !v->slot)
                probe_lane(n, v->dir);
        else if (suspect && v->running_ns >= SUSPECT_NS && is_blocked(v->slot))
                unblock(n, v, suspects, now);
        if (now - n->request_seen_ns >= PAUSED_MAX_NS && !(v->replays && herald_is_busy(n)))
                pause_restart(n->edge->pauses, v->dir, now - PAUSED_MAX_NS, PAUSE_ALL);
}

/* The lock is held, and released while the kernel and the requests are examined. Returns whether
 * a directory is locked that a replay needs. */
static bool check_lanes(struct notify *n) {
        bool blocked = false;
        g_autoptr(GArray) snapshots = g_array_new(FALSE, FALSE, sizeof(struct lane_snapshot));
        uint64_t now = notify_watched_ns(n);
        for (const GList *l = n->lane_order.head; l; l = l->next) {
                const struct lane *lane = l->data;
                struct lane_snapshot v = snapshot_of(n, lane, now);
                if (v.awaited || v.paused)
                        g_array_append_val(snapshots, v);
                if (!lane->slot && name_is_ready(n, lane->tasks.head))
                        (void)pthread_cond_signal(&n->name_work); /* a replay may have timed out */
        }
        (void)pthread_mutex_unlock(&n->lock);
        if (snapshots->len > 0 && edge_req_holds(n->edge, 0))
                n->request_seen_ns = notify_now_ns();
        for (guint i = 0; i < snapshots->len; i++) {
                const struct lane_snapshot *v = &g_array_index(snapshots, struct lane_snapshot, i);
                bool held = check_holder(n, v->dir);
                if (needs_pause(n, v))
                        pause_lane(n, v->dir);
                if (v->paused && !held)
                        check_paused(n, v);
                blocked |= v->replays && (held || is_blocked(v->slot));
        }
        (void)pthread_mutex_lock(&n->lock);
        return blocked;
}

/* Nothing counts as late because the whole machine did not run. */
static uint64_t sample_clock(struct notify *n, uint64_t last) {
        uint64_t now = notify_now_ns();
        if (last != 0 && now - last > MONITOR_MAX_NS)
                (void)atomic_fetch_add(&n->lost_ns, now - last - MONITOR_MAX_NS);
        return now;
}

/* Giving a replay up can detach mounts, so one that will come is waited for much longer. */
static void advance_replay_clock(struct notify *n, uint64_t passed_ns, bool blocked) {
        n->replay_clock_ns +=
                blocked || herald_is_busy(n) ? passed_ns / REPLAY_SLOWDOWN : passed_ns;
}

void *notify_monitor_main(void *arg) {
        struct notify *n = arg;
        uint64_t last = 0;
        (void)pthread_mutex_lock(&n->lock);
        while (!n->stopping) {
                if (!n->lane_order.head && !n->doubts.head) {
                        n->monitor_sleeps = true;
                        n->woken_ns = 0;
                        (void)pthread_cond_wait(&n->monitor_work, &n->lock);
                        n->monitor_sleeps = false;
                        last = n->woken_ns;
                        continue;
                }
                uint64_t before = last;
                last = sample_clock(n, last);
                n->monitor_hurries = false;
                bool blocked = check_lanes(n);
                if (before != 0 && before < last && !atomic_load(&n->recovering))
                        advance_replay_clock(n, MIN_OF(last - before, MONITOR_MAX_NS), blocked);
                notify_doubts(n);
                struct timespec until = env_until(notify_now_ns() + MONITOR_NS);
                if (!n->monitor_hurries && !n->stopping)
                        (void)pthread_cond_clockwait(&n->monitor_work, &n->lock, CLOCK_MONOTONIC,
                                                     &until);
        }
        (void)pthread_mutex_unlock(&n->lock);
        return NULL;
}
