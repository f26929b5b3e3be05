/* herald.c: see herald.h. The hooks, and the thread that goes through the queue. */
#include "herald_internal.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/waker.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#define SCAN_MS        1000u /* between two looks at who watches */
#define SCAN_SHARE     50u   /* and so many times as long as the last one took */
#define SCAN_MAX_MS    10000u /* but no more: that one may have been held up */
#define SCAN_HUNG_MS   30000u
#define RESTART_MS     200u /* between starts of a caller, doubled for each that ends at once */
#define RESTART_MAX_MS 30000u
#define TOLD_SOON_MS   20u    /* when there is nothing to do before the kernel has been told */
#define NAP_MS         5u     /* after a wake-up and what it led to: while changes come in a stream, this thread must not run for each */
#define LONG_NAP_MS    100u   /* the same while nothing is watched; the move of a directory ends it */
#define DOOR_MS        1000u  /* until somebody who could not be let in is tried again */
#define LAG_MS         200u   /* the longest wait for a change of the tree to reach the queue */
#define WATCHED_MAX    65536u /* more: everything counts as watched */

/* --- the hooks --- */

static bool has_directory(const struct change_set *changes, enum change_kind kind) {
        for (size_t i = 0; i < changes->n; i++)
                if (changes->items[i].kind == kind && changes->items[i].is_dir)
                        return true;
        return false;
}

void herald_changed(struct herald *h, const struct change_set *changes, uint64_t seq, bool missed) {
        if (!h || changes->n == 0 || atomic_load(&h->stop))
                return;
        (void)pthread_mutex_lock(&h->lock);
        /* A move is replayed even if nobody watches. */
        if (has_directory(changes, CHANGE_ENTRY_ADD) && has_directory(changes, CHANGE_ENTRY_DEL)) {
                h->directory_seq = seq;
                if (h->naps_long)
                        waker_wake(h->wake);
                h->naps_long = false;
        }
        herald_queue_changes(&h->queue, changes, seq, env_monotonic_ms(env_system()), missed);
        herald_leases_add_changes(h->leases, changes, seq);
        if (h->queue.coalesced > 0)
                metric_add(h->config.metrics, METRIC_NOTIFY_COALESCED, h->queue.coalesced);
        if (h->queue.dropped > 0) {
                metric_add(h->config.metrics, METRIC_NOTIFY_DROPPED, h->queue.dropped);
                h->lost = true;
        }
        h->queue.coalesced = h->queue.dropped = 0;
        (void)pthread_mutex_unlock(&h->lock);
}

void herald_told(struct herald *h, uint64_t seq) {
        if (!h)
                return;
        atomic_store(&h->told_seq, seq);
        if ((atomic_load(&h->queue.n) > 0 || herald_leases_are_pending(h->leases)) && atomic_exchange(&h->sleeps, false))
                waker_wake(h->wake);
}

void herald_closed(struct herald *h, const struct close_notice *answer) {
        if (h && herald_writers_closed(h->writers, answer))
                waker_wake(h->wake);
}

void herald_lost(struct herald *h) {
        if (!h)
                return;
        (void)pthread_mutex_lock(&h->lock);
        herald_queue_rebase(&h->queue);
        herald_leases_rebase(h->leases);
        atomic_store(&h->told_seq, 0); /* it counted in the old history */
        h->lost = true;
        (void)pthread_mutex_unlock(&h->lock);
        waker_wake(h->wake);
}

void herald_status(struct herald *h, struct herald_status *ret) {
        *ret = (struct herald_status){0};
        if (!h)
                return;
        (void)pthread_mutex_lock(&h->lock);
        *ret = h->status;
        ret->caller = (int32_t)h->caller.pid;
        ret->guest = h->caller.guest;
        (void)pthread_mutex_unlock(&h->lock);
        ret->queued = atomic_load(&h->queue.n) + atomic_load(&h->n_unsure);
}

/* --- the caller's life --- */

static void scan(struct herald *h);

static void caller_is(struct herald *h, struct herald_caller caller) {
        (void)pthread_mutex_lock(&h->lock);
        h->caller = caller;
        (void)pthread_mutex_unlock(&h->lock);
        metric_add(h->config.metrics, METRIC_NOTIFY_CALLERS, 1);
        fuse_replay_caller(h->config.edge, caller.pid, caller.pidfd);
}

/* It has been told to end, or has. A thread of it in the kernel may wait for a directory: until that is over its number is its own. */
static void bury(struct herald *h) {
        while (!herald_caller_ended(&h->caller, 100))
                herald_caller_kill(&h->caller);
        fuse_replay_caller(h->config.edge, 0, -1);
        struct herald_caller gone = h->caller;
        (void)pthread_mutex_lock(&h->lock);
        h->caller = (struct herald_caller){.fd = -1, .pidfd = -1};
        h->status.hung = false;
        (void)pthread_mutex_unlock(&h->lock);
        herald_caller_reap(&gone);
}

static void lose_caller(struct herald *h, errint_t error) {
        if (!atomic_load(&h->stop)) {
                if (error != -ETIMEDOUT && h->caller.guest)
                        log_info("the herald service (process %d) has disconnected", (int)h->caller.pid);
                else if (error == -ETIMEDOUT)
                        log_warning("the herald process %d (inotify events for remote changes) is not responding; replacing it",
                                    (int)h->caller.pid);
                else
                        log_warning(
                                "the herald process %d (inotify events for remote changes) has exited; replacing it",
                                (int)h->caller.pid);
        }
        (void)pthread_mutex_lock(&h->lock);
        h->status.hung = error == -ETIMEDOUT;
        h->lost = true;
        (void)pthread_mutex_unlock(&h->lock);
        herald_caller_kill(&h->caller);
        bury(h);
        uint64_t now = env_monotonic_ms(env_system());
        h->restart_ms = now - h->started_ms > RESTART_MAX_MS ? RESTART_MS : MIN_OF(2 * h->restart_ms, (uint64_t)RESTART_MAX_MS);
        h->start_at_ms = now + h->restart_ms;
}

/* Between two commands. Our own caller, who may do less, gives way; another guest does not. */
static void take_guest(struct herald *h) {
        struct herald_caller guest;

        if (h->door < 0 || atomic_load(&h->stop))
                return;
        errint_t error = herald_door_take(h->door, h->config.mountpoint, &guest);
        if (error == -EMFILE || error == -ENFILE || error == -ENOMEM || error == -ENOBUFS)
                h->door_at_ms = env_monotonic_ms(env_system()) + DOOR_MS; /* he still stands there: poll(2) would return at once */
        if (error < 0)
                return;
        if (h->caller.guest && !herald_caller_ended(&h->caller, 0)) {
                herald_caller_reap(&guest); /* finds the connection closed */
                return;
        }
        if (h->caller.pid != 0) {
                herald_caller_kill(&h->caller);
                bury(h);
        }
        log_info("the herald service (process %d) now delivers inotify events for remote changes", (int)guest.pid);
        h->started_ms = env_monotonic_ms(env_system());
        caller_is(h, guest);
        scan(h); /* it sees more */
}

static bool have_caller(struct herald *h) {
        struct herald_caller caller;
        uint64_t now = env_monotonic_ms(env_system());

        if (!h->caller.guest && now >= h->door_tried_ms + (h->caller.pid != 0 ? DOOR_MS : 1)) { /* not for every change of a burst */
                h->door_tried_ms = now;
                take_guest(h);
        }
        if (h->caller.pid != 0)
                return true;
        if (now < h->start_at_ms || atomic_load(&h->stop))
                return false;
        errint_t error = herald_caller_start(h->config.mountpoint, &caller);
        h->started_ms = now;
        if (error < 0) {
                log_warning("cannot start the herald process: %s; inotify watchers miss remote changes until it starts",
                            strerror(-error));
                h->start_at_ms = now + RESTART_MAX_MS;
                return false;
        }
        caller_is(h, caller);
        return true;
}

errint_t herald_ask(struct herald *h, const struct herald_command *command, struct herald_answer *ret, unsigned timeout_ms) {
        if (h->caller.pid == 0)
                return -EPIPE;
        errint_t error = herald_caller_send(&h->caller, command);
        if (error == 0)
                error = herald_caller_hear(&h->caller, ret, (int)timeout_ms, -1);
        if (error < 0)
                lose_caller(h, error);
        return error;
}

/* --- who watches --- */

static void scan(struct herald *h) {
        static const struct herald_command nothing;
        struct herald_command *m = &h->command;
        struct herald_answer *a = &h->answer;
        uint64_t began = env_monotonic_ms(env_system());
        bool unknown = false;

        *m = nothing;
        m->call = CALL_SCAN;
        m->device = fuse_edge_device(h->config.edge);
        if (herald_ask(h, m, a, SCAN_HUNG_MS) < 0)
                return;
        g_hash_table_remove_all(h->watched);
        for (;;) {
                for (uint32_t i = 0; i < a->n && i < HERALD_INOS; i++)
                        if (g_hash_table_size(h->watched) < WATCHED_MAX)
                                (void)g_hash_table_add(h->watched, herald_key(a->inos[i]));
                unknown |= a->incomplete || g_hash_table_size(h->watched) >= WATCHED_MAX;
                if (!a->more)
                        break;
                errint_t error = herald_caller_hear(&h->caller, a, (int)SCAN_HUNG_MS, -1);
                if (error < 0) {
                        lose_caller(h, error);
                        return;
                }
        }
        uint64_t now = env_monotonic_ms(env_system());
        h->scanned_ms = began;
        h->scan_at_ms = now + CLAMP(SCAN_SHARE * (now - began), (uint64_t)SCAN_MS, (uint64_t)SCAN_MAX_MS);
        metric_add(h->config.metrics, METRIC_NOTIFY_SCANS, 1);
        (void)pthread_mutex_lock(&h->lock);
        h->status.watched = g_hash_table_size(h->watched);
        h->status.watches_unknown = unknown;
        (void)pthread_mutex_unlock(&h->lock);
        h->unknown = unknown;
}

bool herald_is_watched(const struct herald *h, uint64_t ino) {
        return ino != 0 && (h->unknown || h->assumes ? ino == INO_ROOT || fuse_edge_knows(h->config.edge, ino)
                                                     : g_hash_table_contains(h->watched, herald_key(ino)));
}

/* --- the thread --- */

/* Not watched as of the last look, which is older: nobody knows yet. */
static void put_aside(struct herald *h, struct herald_entry *e) {
        (void)pthread_mutex_lock(&h->lock);
        size_t room = MAX_OF(h->queue.room, (size_t)HERALD_QUEUE_MAX + 3 * LIMIT_TXN_PATHS);
        (void)pthread_mutex_unlock(&h->lock);
        if (h->unsure.length >= room) {
                metric_add(h->config.metrics, METRIC_NOTIFY_DROPPED, 1);
                (void)pthread_mutex_lock(&h->lock);
                h->lost = true;
                (void)pthread_mutex_unlock(&h->lock);
                free(e);
                return;
        }
        e->link.data = e;
        g_queue_push_tail_link(&h->unsure, &e->link);
        atomic_store(&h->n_unsure, h->unsure.length);
}

static void consider(struct herald *h, struct herald_entry *e) {
        herald_writers_release(h->writers, e);
        switch (herald_interest(h, e)) {
        case INTEREST_NONE:
                free(e);
                break;
        case INTEREST_UNSURE:
                put_aside(h, e);
                break;
        case INTEREST_SURE:
                herald_writers_replay(h->writers, e);
                free(e);
                break;
        }
}

static struct herald_entry *take_due(struct herald *h) {
        (void)pthread_mutex_lock(&h->lock);
        struct herald_entry *e = herald_queue_head(&h->queue, atomic_load(&h->told_seq));
        if (e) {
                herald_queue_take(&h->queue, e);
                h->queue.current.ino = e->ino;
                h->queue.current.lost_name.dir = 0;
        }
        (void)pthread_mutex_unlock(&h->lock);
        return e;
}

bool herald_lost_name(struct herald *h, uint64_t ino, struct herald_name *ret) {
        struct attr attr;
        errint_t error = tree_getattr(shared_state_read(h->config.state)->tree, ino, &attr);
        shared_state_done_read(h->config.state);
        /* The tree has a change before the queue hears of it. */
        for (unsigned i = 0; error == 0 && i < LAG_MS && atomic_load(&h->told_seq) < attr.change_seq; i++)
                (void)poll(NULL, 0, 1);
        (void)pthread_mutex_lock(&h->lock);
        bool lost = h->queue.current.ino == ino && h->queue.current.lost_name.dir != 0;
        if (lost)
                *ret = h->queue.current.lost_name;
        (void)pthread_mutex_unlock(&h->lock);
        return lost;
}

static void consider_again(struct herald *h) {
        GQueue all = h->unsure;
        g_queue_init(&h->unsure);
        atomic_store(&h->n_unsure, 0);
        for (GList *l; (l = g_queue_pop_head_link(&all));)
                if (atomic_load(&h->stop))
                        free(l->data);
                else
                        consider(h, l->data);
}

static void touch_all(struct herald *h, gpointer *inos) {
        for (size_t i = 0; inos[i] && !atomic_load(&h->stop) && h->caller.pid != 0; i++) {
                struct herald_entry e = {.kind = HERALD_TOUCH, .bits = HERALD_ATTRIB, .ino = herald_ino(inos[i])};
                herald_replay(h, &e);
        }
}

/* Something was missed: who watches is told so, and looks for himself. Who that is may not be known: then at least of what it was. */
static void resync(struct herald *h) {
        (void)pthread_mutex_lock(&h->lock);
        h->lost = false;
        cleanup_free gpointer *missed = herald_queue_missed(&h->queue);
        (void)pthread_mutex_unlock(&h->lock);
        scan(h);
        if (h->caller.pid == 0)
                return;
        metric_add(h->config.metrics, METRIC_NOTIFY_RESYNCS, 1);
        cleanup_free gpointer *watched = (gpointer *)g_hash_table_get_keys_as_array(h->watched, NULL);
        touch_all(h, watched);
        if (h->unknown)
                touch_all(h, missed);
        herald_leases_break_all(h->leases);
}

static bool is_lost(struct herald *h) {
        (void)pthread_mutex_lock(&h->lock);
        bool lost = h->lost;
        (void)pthread_mutex_unlock(&h->lock);
        return lost;
}

/* The lock is held. The last change of which the kernel and the watchers have been told. Leases are broken only then: the holder must find
 * the new state, and reaching a removed file raises IN_DELETE_SELF, which has to be its last event. */
static uint64_t reported_seq(struct herald *h) {
        const struct herald_entry *waiting[] = {g_queue_peek_head(&h->unsure), herald_queue_head(&h->queue, UINT64_MAX)};
        uint64_t seq = atomic_load(&h->told_seq);

        for (size_t i = 0; i < ARRAY_LEN(waiting); i++)
                if (waiting[i] && waiting[i]->seq > 0)
                        seq = MIN_OF(seq, waiting[i]->seq - 1);
        return seq;
}

static void break_leases(struct herald *h) {
        if (!herald_leases_are_pending(h->leases) || !have_caller(h))
                return;
        (void)pthread_mutex_lock(&h->lock);
        const uint64_t seq = reported_seq(h);
        (void)pthread_mutex_unlock(&h->lock);
        herald_leases_break(h->leases, seq);
}

static uint64_t chores_due_ms(const struct herald *h) {
        return MIN_OF(herald_writers_due_ms(h->writers), herald_parking_due_ms(h->parking));
}

static unsigned choose_nap_ms(struct herald *h) {
        (void)pthread_mutex_lock(&h->lock);
        const struct herald_entry *first = herald_queue_head(&h->queue, UINT64_MAX);
        bool long_nap = h->naps_long = !h->unknown && g_hash_table_size(h->watched) == 0 && !(first && first->seq <= h->directory_seq) &&
                                       herald_parking_due_ms(h->parking) == UINT64_MAX;
        (void)pthread_mutex_unlock(&h->lock);
        return long_nap ? LONG_NAP_MS : NAP_MS;
}

/* Until something is due and was not a moment ago, or the caller ends, or a look may be taken for those that were put aside. */
static void rest(struct herald *h) {
        uint64_t now = env_monotonic_ms(env_system()), until = UINT64_MAX;
        bool waits = h->unsure.head || is_lost(h);

        if (h->caller.pid == 0 && (waits || atomic_load(&h->queue.n) > 0 || herald_leases_are_pending(h->leases)))
                until = h->start_at_ms;
        else if (waits)
                until = MAX_OF(h->scan_at_ms, now + TOLD_SOON_MS);
        until = MIN_OF(until, MAX_OF(chores_due_ms(h), h->caller.pid == 0 ? h->start_at_ms : 0));
        uint64_t nap_ends_ms = h->woken_ms + choose_nap_ms(h);
        bool shut = now < h->door_at_ms, naps = now < nap_ends_ms;
        if (shut)
                until = MIN_OF(until, h->door_at_ms);
        if (naps)
                until = nap_ends_ms;
        struct pollfd fds[3] = {{.fd = h->wake, .events = POLLIN},
                                {.fd = h->caller.pid != 0 ? h->caller.fd : -1, .events = POLLIN},
                                {.fd = shut ? -1 : h->door, .events = POLLIN}};
        atomic_store(&h->sleeps, !naps);
        (void)pthread_mutex_lock(&h->lock);
        bool due = !naps && h->caller.pid != 0 &&
                   (herald_queue_head(&h->queue, atomic_load(&h->told_seq)) || herald_leases_are_due(h->leases, reported_seq(h)));
        (void)pthread_mutex_unlock(&h->lock);
        if (!due && !atomic_load(&h->stop))
                (void)poll(fds, ARRAY_LEN(fds), until == UINT64_MAX ? -1 : (int)(until > now ? MIN_OF(until - now, 60000u) : 0));
        atomic_store(&h->sleeps, false);
        if (!naps)
                h->woken_ms = env_monotonic_ms(env_system());
        if (fds[0].revents)
                waker_clear(h->wake);
        if (fds[1].revents && !atomic_load(&h->stop))
                lose_caller(h, -EPIPE);
        if (fds[2].revents)
                take_guest(h);
}

static bool work(struct herald *h) {
        struct herald_entry *e;
        bool waits = h->unsure.head || is_lost(h);

        if (!waits && !(atomic_load(&h->queue.n) > 0) && chores_due_ms(h) == UINT64_MAX)
                return false;
        if (!have_caller(h))
                return false;
        herald_writers_poll(h->writers);
        herald_parking_retry(h->parking);
        if (waits && env_monotonic_ms(env_system()) >= h->scan_at_ms) {
                if (is_lost(h) && atomic_load(&h->queue.n) == 0)
                        resync(h);
                else if (h->unsure.head)
                        scan(h);
                if (h->caller.pid != 0)
                        consider_again(h);
        }
        e = h->caller.pid != 0 ? take_due(h) : NULL;
        if (!e)
                return false;
        uint64_t moved_seq = e->kind == HERALD_MOVE && e->is_dir ? e->seq : 0;
        if (failpoint("herald.taken") < 0)
                (void)poll(NULL, 0, 1000);
        /* The replay of a write keeps a program from being run, so it must not rest on a watch that ended long ago. */
        if (!h->unsure.head && g_hash_table_size(h->watched) > 0 && e->queued_ms >= h->scan_at_ms && herald_is_program(h, e->ino))
                scan(h);
        h->assumes = herald_note_heartbeat(h, e) && !h->unsure.head; /* it must not overtake those */
        consider(h, e);
        h->assumes = false;
        (void)pthread_mutex_lock(&h->lock);
        h->queue.current.ino = 0;
        (void)pthread_mutex_unlock(&h->lock);
        if (moved_seq != 0)
                fuse_replay_reached(h->config.edge, moved_seq);
        return true;
}

/* No move is replayed soon: the queue is empty, or there is no process to do it. */
static void report_idle(struct herald *h) {
        uint64_t told = atomic_load(&h->told_seq);
        if (h->caller.pid == 0 || atomic_load(&h->queue.n) == 0)
                fuse_replay_reached(h->config.edge, told);
}

static void *herald_main(void *arg) {
        struct herald *h = arg;

        while (!atomic_load(&h->stop)) {
                if (herald_wait_if_paused(h))
                        continue;
                const bool worked = work(h);
                break_leases(h);
                if (worked)
                        continue;
                report_idle(h);
                rest(h);
        }
        fuse_replay_enable(h->config.edge, false);
        if (h->caller.pid != 0)
                bury(h);
        return NULL;
}

/* --- life --- */

errint_t herald_start(const struct herald_config *config, struct herald **ret) {
        struct herald *h = NEW(struct herald);

        h->config = *config;
        h->caller = (struct herald_caller){.fd = -1, .pidfd = -1};
        h->restart_ms = RESTART_MS;
        h->watched = g_hash_table_new(g_direct_hash, g_direct_equal);
        g_queue_init(&h->unsure);
        (void)pthread_mutex_init(&h->lock, NULL);
        herald_queue_init(&h->queue);
        h->heartbeats = heartbeats_new();
        h->writers = herald_writers_new(h);
        h->parking = herald_parking_new(h);
        h->leases = herald_leases_new(h);
        h->door = -1;
        errint_t error = waker_open(&h->wake);
        if (error == 0)
                error = herald_door_open(config->run_dir, &h->door);
        if (error == 0)
                error = thread_start("herald", herald_main, h, &h->thread);
        h->started = error == 0;
        if (error < 0) {
                herald_free(h);
                return error;
        }
        fuse_replay_enable(config->edge, true);
        *ret = h;
        return 0;
}

void herald_stop(struct herald *h) {
        if (!h)
                return;
        atomic_store(&h->stop, true);
        (void)pthread_mutex_lock(&h->lock);
        if (h->caller.pid != 0)
                herald_caller_dismiss(&h->caller);
        (void)pthread_mutex_unlock(&h->lock);
        waker_wake(h->wake);
}

void herald_free(struct herald *h) {
        if (!h)
                return;
        if (h->started) {
                herald_stop(h);
                (void)pthread_join(h->thread, NULL);
        }
        for (GList *l; (l = g_queue_pop_head_link(&h->unsure));)
                free(l->data);
        herald_door_close(h->config.run_dir, &h->door);
        herald_queue_done(&h->queue);
        heartbeats_free(h->heartbeats);
        herald_writers_free(h->writers);
        herald_parking_free(h->parking);
        herald_leases_free(h->leases);
        g_hash_table_destroy(h->watched);
        (void)pthread_mutex_destroy(&h->lock);
        cleanup_fdp_(&h->wake);
        free(h);
}
