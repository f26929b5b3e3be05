/* engine_life.c: an engine from making to freeing; status. */
#include "engine_internal.h"

#include "base/env.h"
#include "base/log.h"
#include "base/thread.h"
#include <stdio.h>
#include <string.h>

struct engine *engine_new(const struct engine_config *config) {
        struct engine *e = NEW(struct engine);

        e->config = *config;
        e->node = config->repl.node;
        e->level = config->level;
        e->commit_interval_ms = config->commit_interval_ms;
        e->lazy.paths = lazy_paths_new();
        queue_init(&e->urgent);
        queue_init(&e->queue);
        e->unsent_tail = &e->unsent;
        e->latency = e->node == 0 ? latency_new() : NULL; /* a cluster's transport tells the node */
        e->jobs_tail = &e->jobs;
        (void)pthread_mutex_init(&e->lock, NULL);
        (void)pthread_mutex_init(&e->repl_lock, NULL);
        env_cond_init(&e->engine_cond);
        env_cond_init(&e->store_cond);
        env_cond_init(&e->quiet_cond);
        e->requests = request_table_new();
        e->watch = config->steps_out ? disk_watch_new(e) : NULL;
        enc_init(&e->submissions.head, OP_HEAD_MAX);
        if (config->read_only_reason) {
                atomic_store(&e->failed, true);
                atomic_store(&e->damaged, config->repl.damage != NULL);
                (void)snprintf(e->store_reason, sizeof(e->store_reason), "%s", config->read_only_reason);
        }
        e->waits_for_room = e->stalled = config->waits_for_room;
        atomic_store(&e->troubled, config->waits_for_room);
        e->shared = shared_state_write(config->state);
        atomic_store(&e->appended_seq, e->shared->pos.seq);
        atomic_store(&e->written_seq, e->shared->pos.seq);
        e->checkpoints.seq = config->clean ? e->shared->pos.seq : UINT64_MAX;
        e->repl = repl_new(&config->repl, e->shared);
        engine_review_tree(e);
        shared_state_done_write(config->state);
        return e;
}

void engine_set_hooks(struct engine *e, const struct engine_hooks *hooks) {
        PRE(!e->started);
        e->hooks = *hooks;
}

void *engine_hooks_ctx(const struct engine *e) {
        return e->hooks.ctx;
}

uint64_t engine_primary_epoch(const struct engine *e) {
        return disk_watch_is_out(e->watch) ? 0 : atomic_load(&e->primary_epoch);
}

void engine_review_tree(struct engine *e) {
        struct tree_usage usage;
        bool lacks = false;

        if (e->config.read_only_reason) {
                tree_usage(e->shared->tree, &usage);
                lacks = usage.inodes <= 1 && !e->config.only_looks;
        } else {
                lacks = !repl_has_tree(e->repl) && e->config.note_db; /* a standalone node has nobody to wait for */
        }
        if (lacks == atomic_load(&e->lacks_tree))
                return;
        atomic_store(&e->lacks_tree, lacks);
        if (lacks && !e->config.note_db)
                log_warning("nothing could be rescued from the database: listings and lookups fail");
        else if (lacks)
                log_warning("this node has no tree yet: listings and lookups fail until it receives or founds one");
        else
                log_notice("this node now has a tree");
}

bool engine_has_tree(const struct engine *e) {
        return !atomic_load(&e->lacks_tree);
}

bool engine_ring_stalled(const struct engine *e) {
        return atomic_load(&e->ring_stalled) || disk_watch_is_out(e->watch);
}

const struct state *engine_state(const struct engine *e) {
        return e->shared;
}

struct position engine_position(const struct engine *e) {
        return e->shared->pos;
}

static void ping_call(struct engine *e, void *ctx) {
        (void)e;
        atomic_store((_Atomic bool *)ctx, true);
}

void engine_ping(struct engine *e, _Atomic bool *answered) {
        engine_post_call(e, ping_call, answered);
}

/* What waits for a time, or for the driver, looks at it again. */
static void post_timer(struct engine *e) {
        struct event *ev = event_new(EVENT_REPL, 0);

        ev->repl.kind = REPL_TIMER;
        ev->repl.timer.id = 1;
        engine_post_async(e, ev, true);
}

static void bounds_call(struct engine *e, void *ctx) {
        cleanup_free struct repl_bounds *bounds = ctx;

        (void)pthread_mutex_lock(&e->repl_lock);
        repl_set_bounds(e->repl, bounds);
        (void)pthread_mutex_unlock(&e->repl_lock);
        if (e->opened && !e->stalled) /* else the next event arms the timers anew */
                post_timer(e);
}

static void healing_call(struct engine *e, void *ctx) {
        cleanup_free char *obstacle = ctx;

        repl_set_healing(e->repl, obstacle);
        post_timer(e);
}

void engine_set_healing(struct engine *e, const char *obstacle) {
        engine_post_call(e, healing_call, obstacle ? xstrdup(obstacle) : NULL);
}

struct store *engine_store(const struct engine *e) {
        return e->config.store;
}

void engine_set_bounds(struct engine *e, const struct repl_bounds *bounds) {
        struct repl_bounds *copy = NEW(struct repl_bounds);

        *copy = *bounds;
        disk_watch_set_timeout(e->watch, bounds->ack_timeout_ms);
        engine_post_call(e, bounds_call, copy);
}

static void open_machine(struct engine *e) {
        struct event *ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = REPL_START;
        ev->repl.start.random = env_random64(e->config.env);
        engine_post(e, ev, false);
}

static void meet_call(struct engine *e, void *ctx) {
        (void)ctx;
        (void)pthread_mutex_lock(&e->repl_lock);
        repl_set_node(e->repl, e->node);
        (void)pthread_mutex_unlock(&e->repl_lock);
}

void engine_meet_node(struct engine *e) {
        uint32_t node = e->net->ops->node_id(e->net);

        if (node == e->told_node || node == 0)
                return;
        if (e->told_node != 0) { /* requests and sessions bear the old one */
                log_error("the node id in corosync.conf was changed from %u to %u: start the daemon again", e->told_node, node);
                if (e->hooks.fatal)
                        e->hooks.fatal(e->hooks.ctx, "the node id was changed");
                return;
        }
        e->told_node = node;
        if (e->node != 0)
                return; /* configured */
        e->node = node;
        engine_post_queued_call(e, meet_call, NULL);
        open_machine(e);
}

errint_t engine_start(struct engine *e, struct net *net) {
        PRE(!e->started);
        e->net = net;
        if (e->watch && disk_watch_start(e->watch) < 0)
                return -EAGAIN;
        if (thread_start("store", engine_store_main, e, &e->store_thread) != 0)
                return -EAGAIN;
        if (thread_start("engine", engine_thread_main, e, &e->engine_thread) != 0) {
                engine_lock(e);
                e->store_ending = true;
                (void)pthread_cond_signal(&e->store_cond);
                engine_unlock(e);
                (void)pthread_join(e->store_thread, NULL);
                return -EAGAIN;
        }
        e->started = true;
        if (e->config.waits_for_room) {
                engine_suspend_net(e, true); /* the others would wait for a node that cannot answer */
                engine_retry(e);
        }
        if (e->node != 0) /* else when the transport knows it */
                open_machine(e);
        bool stays_out = e->config.read_only_reason && !atomic_load(&e->damaged);
        if (stays_out) {
                struct event *ev = event_new(EVENT_REPL, 0);
                ev->repl.kind = REPL_STORE_FAILED;
                engine_post(e, ev, false);
        }
        return stays_out ? 0 : net->ops->start(net); /* who never speaks would only be waited for */
}

bool engine_quiesce(struct engine *e, uint64_t timeout_ms) {
        struct timespec until = engine_deadline(engine_now_ms(e) + timeout_ms);
        engine_lock(e);
        e->quiescing = true;
        while (atomic_load(&e->submissions.in_flight) > 0)
                if (pthread_cond_timedwait(&e->quiet_cond, &e->lock, &until) == ETIMEDOUT)
                        break;
        e->quiescing = false;
        engine_unlock(e);
        return atomic_load(&e->submissions.in_flight) == 0;
}

static void stop_machine(struct engine *e) {
        struct event *stop = event_new(EVENT_REPL, 0);
        struct timespec until;

        stop->repl.kind = REPL_STOP;
        engine_post(e, stop, false);
        until = engine_deadline(engine_now_ms(e) + ENGINE_STOP_MS);
        engine_lock(e);
        while (!e->left && !e->waits_for_room && !atomic_load(&e->unrepaired))
                if (pthread_cond_timedwait(&e->quiet_cond, &e->lock, &until) == ETIMEDOUT)
                        break;
        engine_unlock(e);
}

/* What could not be stepped any more: a store that stayed stuck. */
static void refuse_leftovers(struct engine *e) {
        const struct op_result result = {.error = -EIO};
        struct event *ev;

        while ((ev = queue_pop(&e->urgent)) || (ev = queue_pop(&e->queue))) {
                if (ev->kind == EVENT_REQUEST)
                        engine_finish(e, ev->request, &result);
                free(ev);
        }
        waiters_done(steal_pointer(&e->checkpoints.waiters), -EROFS);
        maintenance_abandon(e);
        erase_abandon(e, -EROFS);
        for (struct engine_request *q; (q = request_table_take_early(e->requests, false));)
                engine_finish(e, q, &result);
}

errint_t engine_stop(struct engine *e) {
        errint_t error;

        PRE(e->started);
        stop_machine(e);
        engine_lock(e);
        e->ending = true;
        e->store_ending = true;
        (void)pthread_cond_signal(&e->engine_cond);
        (void)pthread_cond_signal(&e->store_cond);
        engine_unlock(e);
        (void)pthread_join(e->store_thread, NULL);
        (void)pthread_join(e->engine_thread, NULL);
        engine_lock(e);
        while (e->running) /* a borrowed thread may still be carrying out what the machine said last */
                (void)pthread_cond_wait(&e->quiet_cond, &e->lock);
        engine_unlock(e);
        disk_watch_stop(e->watch);
        e->started = false;
        error = engine_bring_home(e);
        refuse_leftovers(e);
        return error;
}

void engine_free(struct engine *e) {
        PRE(!e->started);
        disk_watch_stop(e->watch);
        refuse_leftovers(e); /* never started */
        effects_drop_unsent(e);
        repl_free(e->repl);
        lazy_paths_free(e->lazy.paths);
        request_table_free(e->requests);
        disk_watch_free(e->watch);
        enc_done(&e->submissions.head);
        latency_free(e->latency);
        free(e->repair);
        (void)pthread_cond_destroy(&e->engine_cond);
        (void)pthread_cond_destroy(&e->store_cond);
        (void)pthread_cond_destroy(&e->quiet_cond);
        (void)pthread_mutex_destroy(&e->lock);
        (void)pthread_mutex_destroy(&e->repl_lock);
        free(e);
}

void engine_set_node_status(struct engine *e, const void *p, size_t n) {
        struct event *ev = event_new(EVENT_REPL, n);
        ev->repl.kind = REPL_STATUS;
        ev->repl.status.data = memcpy(ev->data, p, n);
        ev->repl.status.len = n;
        engine_post_async(e, ev, false);
}

void engine_send_close_notice(void *engine, const struct close_notice *notice) {
        struct event *ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = REPL_CLOSE_NOTICE;
        ev->repl.close_notice = *notice;
        engine_post_async(engine, ev, false);
}

errint_t engine_node_status(struct engine *e, uint32_t node, struct enc *ret) {
        const uint8_t *p = NULL;
        size_t n = 0;
        (void)pthread_mutex_lock(&e->repl_lock);
        bool is_member = repl_node_status(e->repl, node, &p, &n);
        if (is_member)
                enc_raw(ret, p, n);
        (void)pthread_mutex_unlock(&e->repl_lock);
        return is_member ? ret->err : -ENOENT;
}

/* What the machine would say if it ran. */
static void report_stepped_out(struct engine_status *s) {
        s->stepped_out = true;
        s->repl.state = "offline";
        s->repl.reason = REPL_DISK_HUNG_REASON;
        s->repl.primary = s->repl.stalled = false;
        s->n_former_members = s->repl.n_members;
        s->repl.n_members = s->repl.n_slow = 0;
        s->repl.progress = (struct repl_progress){0};
        if (!s->store_reason[0])
                (void)snprintf(s->store_reason, sizeof(s->store_reason), "%s", REPL_DISK_HUNG_REASON);
}

void engine_status(struct engine *e, struct engine_status *ret) {
        memset(ret, 0, sizeof(*ret));
        (void)pthread_mutex_lock(&e->repl_lock);
        repl_status(e->repl, &ret->repl);
        (void)pthread_mutex_unlock(&e->repl_lock);
        engine_lock(e);
        ret->level = e->level;
        ret->commit_interval_ms = e->commit_interval_ms;
        ret->flushed_seq = e->flushed_seq;
        ret->stalled = e->stalled;
        ret->queued = e->urgent.n + e->queue.n;
        ret->store_failed = atomic_load(&e->failed);
        ret->unrepaired = atomic_load(&e->unrepaired);
        ret->repl.primary = ret->repl.primary && engine_can_write(e); /* the machine may stand still */
        for (size_t i = 0; i < ret->repl.n_members; i++)
                ret->repl.members[i].synced &= ret->repl.members[i].node != e->node || !e->waits_for_room;
        ret->store_damaged = ret->store_failed && e->config.read_only_reason;
        ret->repl.damaged = ret->repl.damaged && atomic_load(&e->damaged); /* else the attempt is over */
        memcpy(ret->store_reason, e->store_reason, sizeof(ret->store_reason));
        if (e->waits_for_room)
                (void)snprintf(ret->store_reason, sizeof(ret->store_reason), "%s", ENGINE_DISK_FULL);
        engine_unlock(e);
        ret->appended_seq = atomic_load(&e->appended_seq);
        ret->written_seq = atomic_load(&e->written_seq);
        ret->in_flight = atomic_load(&e->submissions.in_flight);
        ret->unsent = atomic_load(&e->unsent_n);
        if (disk_watch_is_out(e->watch))
                report_stepped_out(ret);
}

struct repl_continuation engine_continuation(const struct engine *e) {
        PRE(!e->started);
        return repl_continuation(e->repl);
}
