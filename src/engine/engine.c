/* engine.c: the monitor: events, the runner, and one step of the machine. */
#include "engine_internal.h"

#include "base/disk_wait.h"
#include "base/hold.h"
#include "core/op_traits.h"
#include <string.h>

struct event *event_new(enum event_kind kind, size_t extra) {
        struct event *ev = xmalloc(sizeof(*ev) + extra); /* the data is the caller's to fill */
        *ev = (struct event){.kind = kind};
        return ev;
}

bool engine_has_work(const struct engine *e) {
        return e->urgent.first || (!e->stalled && (e->queue.first || e->pending_written || e->pending_flushed || e->pending_invalidated));
}

void engine_kick(struct engine *e, unsigned budget) {
        engine_lock(e);
        bool mine = !e->running && engine_has_work(e);
        if (mine)
                e->running = true;
        engine_unlock(e);
        if (mine)
                engine_run(e, budget);
}

void engine_post(struct engine *e, struct event *ev, bool urgent) {
        engine_lock(e);
        urgent = urgent || (ev->kind == EVENT_REQUEST && atomic_load(&e->unrepaired)); /* to be refused */
        queue_push(urgent ? &e->urgent : &e->queue, ev);
        bool mine = !e->running && engine_has_work(e);
        if (mine && disk_wait_is_avoided() && !e->ending) {
                mine = false;
                e->handover = true;
                (void)pthread_cond_signal(&e->engine_cond);
        }
        if (mine)
                e->running = true;
        engine_unlock(e);
        if (mine)
                engine_run(e, ENGINE_BUDGET);
}

void engine_post_async(struct engine *e, struct event *ev, bool urgent) {
        engine_lock(e);
        queue_push(urgent ? &e->urgent : &e->queue, ev);
        if (!e->running) {
                e->handover = true;
                (void)pthread_cond_signal(&e->engine_cond);
        }
        engine_unlock(e);
}

void engine_post_first(struct engine *e, struct event *ev) {
        HOLD(&e->lock);
        if (!(ev->next = e->queue.first))
                e->queue.tail = &ev->next;
        e->queue.first = ev;
        e->queue.n++;
        e->handover = true;
        (void)pthread_cond_signal(&e->engine_cond);
}

void engine_post_call(struct engine *e, void (*call)(struct engine *e, void *ctx), void *ctx) {
        struct event *ev = event_new(EVENT_CALL, 0);
        ev->call = call;
        ev->call_ctx = ctx;
        engine_post_async(e, ev, true);
}

void engine_post_queued_call(struct engine *e, void (*call)(struct engine *e, void *ctx), void *ctx) {
        struct event *ev = event_new(EVENT_CALL, 0);
        ev->call = call;
        ev->call_ctx = ctx;
        engine_post(e, ev, atomic_load(&e->unrepaired)); /* it is refused at once then */
}

/* --- stepping */

/* Applying happens on delivery, at view changes and when something waited for ends; the others only read the state. */
static bool may_apply(enum repl_event_kind kind) {
        switch (kind) {
        case REPL_REQUEST:
        case REPL_WITHDRAW:
        case REPL_WRITTEN:
        case REPL_FLUSHED:
        case REPL_INVALIDATED:
        case REPL_SENT:
        case REPL_BUSY:
        case REPL_DATAGRAM:
                return false;
        default:
                return true;
        }
}

/* `old`: the state that had the operations, or is to be searched for their paths. */
static bool tell_conflicts(struct engine *e, const struct repl_effects *effects, const struct state *old) {
        bool told = false;
        for (size_t i = 0; i < effects->n; i++) {
                const struct repl_effect *f = &effects->items[i];
                struct engine_conflict lost = {.old = old};
                if (f->kind != EFFECT_CONFLICT)
                        continue;
                lost.pos = f->conflict.pos;
                lost.head = f->conflict.head;
                lost.head_len = f->conflict.head_len;
                lost.payload = f->conflict.payload;
                if (e->hooks.conflict)
                        e->hooks.conflict(e->hooks.ctx, &lost);
                told = true;
        }
        return told;
}

struct application {
        const struct engine_hooks *hooks;
        const struct op_result *result;
};

static void mark_applied(struct engine_request *q, void *ctx) {
        const struct application *a = ctx;

        q->applied = true;
        if (q->from_backend && a->hooks->applied)
                a->hooks->applied(a->hooks->ctx, q->ctx, a->result);
}

static void applied(struct engine *e, const struct repl_effect *f) {
        if (f->commit.local)
                (void)request_table_visit(e->requests, f->commit.token, mark_applied, &(struct application){&e->hooks, &f->commit.result});
        if (f->commit.result.error == 0)
                erase_applied(e, f->commit.op);
        if (e->hooks.operation)
                e->hooks.operation(e->hooks.ctx, &(struct engine_operation){.pos = f->commit.pos,
                                                                            .op = f->commit.op,
                                                                            .result = &f->commit.result,
                                                                            .changes = f->commit.changes,
                                                                            .tree = e->shared->tree});
}

/* What the request layer must do before anybody else sees the state: an operation of its own was applied, another history taken over. True:
 * there are conflict records that no new history waits for. */
static bool under_lock(struct engine *e, const struct repl_effects *effects) {
        bool replaced = false;
        for (size_t i = 0; i < effects->n; i++) {
                const struct repl_effect *f = &effects->items[i];
                if (f->kind == EFFECT_COMMIT) {
                        applied(e, f);
                } else if (f->kind == EFFECT_REPLACE && f->replace.old) {
                        replaced = true;
                        (void)tell_conflicts(e, effects, f->replace.old); /* written before the new history is */
                        if (e->hooks.replaced)
                                e->hooks.replaced(e->hooks.ctx, f->replace.old, f->replace.lost_ino);
                        if (e->hooks.lost_changes && f->replace.n_lost > 0)
                                e->hooks.lost_changes(e->hooks.ctx, f->replace.lost, f->replace.n_lost);
                }
        }
        return !replaced && tell_conflicts(e, effects, e->shared);
}

/* True: somebody waits for it. */
static bool stable_moved(struct engine *e, uint64_t seq) {
        bool moved = seq != e->stable_seq && seq > 0;

        e->stable_seq = seq;
        return moved && e->hooks.stable && e->hooks.stable(e->hooks.ctx, seq);
}

static bool step_once(struct engine *e, const struct repl_event *ev) {
        bool write = may_apply(ev->kind), keep;
        struct repl_effects effects;
        uint64_t stable;

        if (write)
                (void)shared_state_write(e->config.state);
        else
                (void)shared_state_read(e->config.state);
        (void)pthread_mutex_lock(&e->repl_lock);
        effects = repl_step(e->repl, ev);
        stable = repl_stable_seq(e->repl);
        atomic_store(&e->early_answers, repl_early_answers(e->repl));
        atomic_store(&e->hides_adoptions, repl_hides_adoptions(e->repl));
        engine_review_tree(e);
        (void)pthread_mutex_unlock(&e->repl_lock);
        if (write) {
                keep = under_lock(e, &effects);
                shared_state_done_write(e->config.state);
        } else {
                keep = tell_conflicts(e, &effects, e->shared);
                shared_state_done_read(e->config.state);
        }
        if (keep)
                engine_keep_conflicts(e);
        bool awaited = stable_moved(e, stable);
        effects_run(e, &effects);
        if (awaited)
                e->hooks.stable_told(e->hooks.ctx);
        return effects.more;
}

void engine_step(struct engine *e, const struct repl_event *ev) {
        struct repl_event more = {.kind = REPL_MORE, .now_ms = ev->now_ms};
        for (bool again = step_once(e, ev); again; again = step_once(e, &more))
                ;
}

/* The time of the event that is about to be stepped. */
uint64_t engine_step_now_ms(struct engine *e) {
        e->now_ns = env_monotonic_ns(e->config.env);
        return e->now_ns / 1000000u;
}

static void step_seq(struct engine *e, enum repl_event_kind kind, uint64_t seq) {
        struct repl_event ev = {.kind = kind, .now_ms = engine_step_now_ms(e), .seq.seq = seq};

        if (kind == REPL_INVALIDATED)
                latency_invalidated(e, seq);
        else
                latency_written(e, seq); /* what is on the medium is written */
        engine_step(e, &ev);
}

static void step_event(struct engine *e, struct repl_event *ev, uint64_t came_ns) {
        ev->now_ms = engine_step_now_ms(e);
        latency_event(e, ev, came_ns);
        e->opened = e->opened || ev->kind == REPL_START;
        engine_step(e, ev);
        if (ev->kind == REPL_CLOSED) /* the backlog of the old connection is done, so no answer to it reaches a new one */
                engine_suspend_net(e, false);
}

void engine_run_event(struct engine *e, struct event *ev) {
        switch (ev->kind) {
        case EVENT_REPL:
                step_event(e, &ev->repl, ev->came_ns);
                break;
        case EVENT_REQUEST:
                submit_step(e, ev->request);
                break;
        case EVENT_CALL:
                ev->call(e, ev->call_ctx);
                break;
        }
        free(ev);
}

/* Takes the next piece of work; false: none that may run now. */
static bool run_one(struct engine *e) {
        uint64_t written = 0, flushed = 0, invalidated = 0;
        struct event *ev;

        engine_lock(e);
        ev = queue_pop(&e->urgent);
        if (!ev && !e->stalled) {
                written = e->pending_written;
                flushed = e->pending_flushed;
                invalidated = e->pending_invalidated;
                e->pending_written = e->pending_flushed = e->pending_invalidated = 0;
                if (!written && !flushed && !invalidated)
                        ev = queue_pop(&e->queue);
        }
        engine_unlock(e);
        if (written)
                step_seq(e, REPL_WRITTEN, written);
        if (flushed)
                step_seq(e, REPL_FLUSHED, flushed);
        if (invalidated)
                step_seq(e, REPL_INVALIDATED, invalidated);
        if (ev)
                engine_run_event(e, ev);
        return ev || written || flushed || invalidated;
}

/* Lock held. */
static void stop_running(struct engine *e) {
        e->running = false;
        if (e->ending)
                (void)pthread_cond_broadcast(&e->quiet_cond);
}

/* Nothing was found to do, and what was done is settled. False: work has come meanwhile. */
static bool leave(struct engine *e) {
        engine_lock(e);
        bool work = engine_has_work(e);
        if (!work)
                stop_running(e);
        engine_unlock(e);
        return !work;
}

/* A borrowed thread has done enough for others. False: there is nothing to hand over, or nobody who would take it; what is not settled
 * yet must be settled by this one. */
static bool hand_over(struct engine *e) {
        engine_lock(e);
        bool work = engine_has_work(e) && !e->ending;
        if (work) {
                stop_running(e);
                e->handover = true;
                (void)pthread_cond_signal(&e->engine_cond);
        }
        engine_unlock(e);
        return work;
}

void engine_run(struct engine *e, unsigned budget) {
        for (unsigned steps = 1;; steps++) {
                engine_check_stall(e);
                bool did = run_one(e);
                if (!did || ++e->since_settle >= ENGINE_SETTLE_EVERY) {
                        e->since_settle = 0;
                        engine_settle(e);
                }
                if (engine_wants_rescue(e))
                        continue; /* nobody else would begin it */
                if (did ? steps >= budget && hand_over(e) : leave(e))
                        return;
        }
}

/* Nothing waits before the caller's event then, so it need not be copied. */
bool engine_become_runner_if_idle(struct engine *e) {
        engine_lock(e);
        bool mine = !e->running && !e->stalled && !engine_has_work(e) && !disk_wait_is_avoided();
        if (mine)
                e->running = true;
        engine_unlock(e);
        return mine;
}

/* In a cluster, a thread that brings a request steps that alone, which needs no disk. If it went on and blocked, so would all later
 * calls for the same file, out of the disk watch's reach. */
void engine_post_for_runner(struct engine *e, struct event *ev) {
        if (e->watch)
                engine_post_async(e, ev, ev->kind == EVENT_REQUEST && atomic_load(&e->unrepaired));
        else
                engine_post(e, ev, false);
}

void engine_run_after_request(struct engine *e) {
        if (!e->watch || atomic_load(&e->troubled) || !(leave(e) || hand_over(e)))
                engine_run(e, ENGINE_BUDGET);
}

void engine_deliver(struct engine *e, struct repl_event *ev) {
        uint64_t came_ns = e->latency ? env_monotonic_ns(e->config.env) : 0;

        disk_watch_observe(e->watch, ev);
        if (!engine_become_runner_if_idle(e)) {
                struct event *copy = event_new(EVENT_REPL, ev->deliver.len);
                copy->came_ns = came_ns;
                copy->repl = *ev;
                copy->repl.deliver.data = memcpy(copy->data, ev->deliver.data, ev->deliver.len);
                engine_post_for_runner(e, copy);
                return;
        }
        /* The previous runner has checked the store last. Most messages are acknowledgements, which give it nothing new. */
        uint64_t appended = atomic_load(&e->appended_seq);
        if (e->watch)
                e->net->ops->allow_stand_in(e->net, true);
        step_event(e, ev, came_ns);
        if (atomic_load(&e->appended_seq) != appended || atomic_load(&e->troubled) || !leave(e))
                engine_run(e, ENGINE_BUDGET);
        if (e->watch)
                e->net->ops->allow_stand_in(e->net, false);
}

void engine_invalidated(struct engine *e, uint64_t seq) {
        engine_lock(e);
        e->pending_invalidated = MAX_OF(e->pending_invalidated, seq);
        engine_unlock(e);
        engine_kick(e, ENGINE_BUDGET);
}

errint_t engine_writable(const struct engine *e) {
        if (e->failed || disk_watch_is_out(e->watch))
                return -EROFS;
        if (e->accepts)
                return 0;
        return e->config.waits_for_room && e->waits_for_room ? -ENOSPC : -EROFS;
}

bool engine_can_write(const struct engine *e) {
        return engine_writable(e) == 0 && !e->outvoted && !e->waits_for_room && !e->unrepaired;
}
