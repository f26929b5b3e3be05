/* engine.c: the monitor: events, the runner, requests. */
#include "engine_internal.h"

#include "base/disk_wait.h"
#include "base/hold.h"
#include "core/op_traits.h"
#include "core/txn.h"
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

static void mark_applied(struct request *q, void *ctx) {
        const struct application *a = ctx;

        q->applied = true;
        if (q->from_backend && a->hooks->applied)
                a->hooks->applied(a->hooks->ctx, q->ctx, a->result);
}

static void applied(struct engine *e, const struct repl_effect *f) {
        if (f->commit.local)
                (void)request_table_visit(e->requests, f->commit.token, mark_applied, &(struct application){&e->hooks, &f->commit.result});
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
static uint64_t step_now_ms(struct engine *e) {
        e->now_ns = env_monotonic_ns(e->config.env);
        return e->now_ns / 1000000u;
}

static void step_seq(struct engine *e, enum repl_event_kind kind, uint64_t seq) {
        struct repl_event ev = {.kind = kind, .now_ms = step_now_ms(e), .seq.seq = seq};

        if (kind == REPL_INVALIDATED)
                latency_invalidated(e, seq);
        else
                latency_written(e, seq); /* what is on the medium is written */
        engine_step(e, &ev);
}

/* The machine does not run yet: this node does not know who it is in the cluster. Or it stands still until a repair, or
 * has not learned yet that the disk hangs. */
static bool refuse_early(struct engine *e, struct request *q) {
        if (e->opened && !atomic_load(&e->unrepaired) && (q->is_unlock || !disk_watch_is_out(e->watch)))
                return false;
        engine_finish(e, q, &(struct op_result){.error = -EROFS});
        return true;
}

static void release_operation(struct request *q) {
        free(q->head);
        free((void *)(uintptr_t)q->payload.data);
        blob_unref(q->payload.source);
        fence_unref(q->fence);
}

static void step_operation(struct engine *e, struct request *q, const struct op *op) {
        struct repl_event ev = {.kind = REPL_REQUEST, .now_ms = step_now_ms(e), .request = {.kind = REQUEST_OPERATION, .token = q->token}};
        struct op numbered = *op;

        if (refuse_early(e, q))
                return;
        (void)pthread_mutex_lock(&e->repl_lock);
        numbered.origin = repl_next_origin(e->repl);
        (void)pthread_mutex_unlock(&e->repl_lock);
        feature_level_fit(&numbered, state_feature_level(e->shared));
        enc_reset(&e->head);
        errint_t error = op_encode_head(&numbered, &e->head);
        POST(error == 0); /* the submitter tried it with the longest origin */
        ev.request.head = e->head.data;
        ev.request.head_len = e->head.len;
        ev.request.payload = op->payload;
        ev.request.fence = q->fence;
        ev.request.flags = q->flags;
        /* The event borrows from the request, which the disk watch may take and free once it is in the table. */
        struct request lent = *q;
        q->head = NULL;
        q->payload = (struct op_payload){0};
        q->fence = NULL;
        request_table_add(e->requests, q);
        engine_step(e, &ev);
        release_operation(&lent);
}

static errint_t reserve_for(struct engine *e, struct request *q, const struct op *op, uint64_t bytes);

static void step_request(struct engine *e, struct request *q) {
        if (q->kind != REQUEST_OPERATION) {
                if (refuse_early(e, q))
                        return;
                struct repl_event ev = {
                        .kind = REPL_REQUEST, .now_ms = step_now_ms(e), .request = {.kind = q->kind, .token = q->token, .flags = q->flags}};
                ev.request.upto = q->upto;
                ev.request.ordered = q->ordered;
                ev.request.is_member = q->is_member;
                if (q->from_backend && e->hooks.barrier_placed)
                        e->hooks.barrier_placed(e->hooks.ctx, q->ctx, e->shared->pos);
                request_table_add(e->requests, q);
                engine_step(e, &ev);
                return;
        }
        cleanup_free void *scratch = NULL;
        struct op op;
        errint_t error = op_decode(q->head, q->head_len, q->payload.data, q->payload.len, &op, &scratch);
        POST(error == 0); /* encoded by us */
        op.payload.source = q->payload.source;
        if (!q->reserved && !q->detached && (error = reserve_for(e, q, &op, q->head_len + q->payload.len)) < 0)
                engine_finish(e, q, &(struct op_result){.error = error});
        else
                step_operation(e, q, &op);
}

static void step_event(struct engine *e, struct repl_event *ev, uint64_t came_ns) {
        ev->now_ms = step_now_ms(e);
        latency_event(e, ev, came_ns);
        e->opened = e->opened || ev->kind == REPL_START;
        engine_step(e, ev);
        if (ev->kind == REPL_CLOSED) /* the backlog of the old connection is done, so no answer to it reaches a new one */
                engine_suspend_net(e, false);
}

static void run_event(struct engine *e, struct event *ev) {
        switch (ev->kind) {
        case EVENT_REPL:
                step_event(e, &ev->repl, ev->came_ns);
                break;
        case EVENT_REQUEST:
                step_request(e, ev->request);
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
                run_event(e, ev);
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
static bool become_runner_if_idle(struct engine *e) {
        engine_lock(e);
        bool mine = !e->running && !e->stalled && !engine_has_work(e) && !disk_wait_is_avoided();
        if (mine)
                e->running = true;
        engine_unlock(e);
        return mine;
}

/* In a cluster, a thread that brings a request steps that alone, which needs no disk. If it went on and blocked, so would all later
 * calls for the same file, out of the disk watch's reach. */
static void post_for_runner(struct engine *e, struct event *ev) {
        if (e->watch)
                engine_post_async(e, ev, ev->kind == EVENT_REQUEST && atomic_load(&e->unrepaired));
        else
                engine_post(e, ev, false);
}

static void run_after_request(struct engine *e) {
        if (!e->watch || atomic_load(&e->troubled) || !(leave(e) || hand_over(e)))
                engine_run(e, ENGINE_BUDGET);
}

void engine_deliver(struct engine *e, struct repl_event *ev) {
        uint64_t came_ns = e->latency ? env_monotonic_ns(e->config.env) : 0;

        disk_watch_observe(e->watch, ev);
        if (!become_runner_if_idle(e)) {
                struct event *copy = event_new(EVENT_REPL, ev->deliver.len);
                copy->came_ns = came_ns;
                copy->repl = *ev;
                copy->repl.deliver.data = memcpy(copy->data, ev->deliver.data, ev->deliver.len);
                post_for_runner(e, copy);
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

/* --- requests */

void engine_finish(struct engine *e, struct request *q, const struct op_result *result) {
        struct store *store = e->config.store;

        if (q->reserved)
                store->ops->release(store, q->reserved);
        if (!q->detached)
                q->done(q->ctx, result);
        release_operation(q);
        free(q);
        if (atomic_fetch_sub(&e->in_flight, 1) == 1) {
                engine_lock(e);
                if (e->quiescing)
                        (void)pthread_cond_broadcast(&e->quiet_cond);
                engine_unlock(e);
        }
}

static struct request *request_new(struct engine *e, enum repl_request_kind kind, void (*done)(void *, const struct op_result *),
                                   void *ctx) {
        struct request *q = NEW(struct request);
        q->token = atomic_fetch_add(&e->next_token, 1) + 1;
        q->kind = kind;
        q->done = done;
        q->ctx = ctx;
        atomic_fetch_add(&e->in_flight, 1);
        return q;
}

/* Operations that give room back, or that an administrator needs to get there, may use the ballast. */
static bool frees_room(const struct op *op) {
        return op_kind_has(op->kind, OP_USES_BALLAST) || (op->kind == OP_WRITE && op->write.n_extents == 0) || txn_only_deletes(op);
}

/* A write that was accepted must not be lost because the ballast has gone since. */
static bool needs_no_ballast(const struct request *q, const struct op *op) {
        return q->accepted || frees_room(op);
}

/* Is the head within bounds whatever its origin will be? An operation that takes a number must be sent. */
static errint_t encode_widest(const struct op *op, struct enc *ret) {
        struct op widest = *op;
        widest.origin = (struct op_origin){UINT32_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX};
        return op_encode_head(&widest, ret);
}

/* The request must outlive this call: it takes the encoded head and a copy of the payload. */
static struct event *request_event(struct request *q, struct enc *head, const struct op *op) {
        struct event *ev = event_new(EVENT_REQUEST, 0);

        q->head = head->data;
        q->head_len = head->len;
        *head = (struct enc){0};
        q->payload = op->payload;
        q->payload.data = NULL;
        (void)blob_ref(q->payload.source);
        if (op->payload.len > 0) {
                uint8_t *copy = xmalloc(op->payload.len);
                memcpy(copy, op->payload.data, op->payload.len);
                q->payload.data = copy;
        }
        ev->request = q;
        return ev;
}

static void settle_call(struct engine *e, void *ctx) {
        (void)ctx;
        engine_settle(e);
}

/* A checkpoint may free the space that is missing, and a refused request wakes no runner to start one. */
static errint_t reserve(struct engine *e, uint64_t bytes, bool frees) {
        static_assert(FS_RESERVE_UNIT == STORE_RESERVE_UNIT, "the request layer adds up reservations");
        struct store *store = e->config.store;
        errint_t error = atomic_load(&e->unrepaired) ? -EROFS
                         : e->watch                  ? disk_watch_reserve(e->watch, bytes, frees)
                                                     : store->ops->reserve(store, bytes, frees);

        if (error == -ENOSPC && store->ops->wants_checkpoint(store))
                engine_post_call(e, settle_call, NULL);
        return error;
}

static errint_t reserve_for(struct engine *e, struct request *q, const struct op *op, uint64_t bytes) {
        errint_t error = reserve(e, bytes, needs_no_ballast(q, op));

        q->reserved = error < 0 ? 0 : bytes;
        return error;
}

/* A large reservation may have to grow a file. But a full disk is reported at once, as the runner would not get to it. */
static bool runner_reserves(struct engine *e, uint64_t bytes) {
        return bytes >= STORE_RESERVE_UNIT && disk_wait_is_avoided() && !e->waits_for_room;
}

/* Keeps what the operation needs of its caller's reservation, or nothing if that is too small. If all were released and reserved again,
 * another write or a compaction could take the room of a write that has been accepted. */
static void trim_reservation(struct engine *e, struct request *q, uint64_t bytes) {
        const uint64_t needed = (bytes + STORE_RESERVE_UNIT - 1) / STORE_RESERVE_UNIT * STORE_RESERVE_UNIT;
        const uint64_t kept = bytes >= STORE_RESERVE_UNIT && q->reserved >= needed ? needed : 0;

        if (q->reserved > kept)
                e->config.store->ops->release(e->config.store, q->reserved - kept);
        q->reserved = kept;
}

static void submit(struct engine *e, struct request *q, const struct op *op) {
        CLEANUP(enc_done) struct enc head;

        enc_init(&head, OP_HEAD_MAX);
        errint_t error = encode_widest(op, &head);
        uint64_t room = head.len + op->payload.len;
        trim_reservation(e, q, room);
        q->is_unlock = op->kind == OP_UNLOCK;
        if (error == 0 && e->hooks.admit)
                error = e->hooks.admit(e->hooks.ctx, op);
        if (error == 0 && disk_watch_is_out(e->watch)) {
                disk_watch_refuse(e->watch, request_event(q, &head, op));
                return;
        }
        if (error == 0 && q->reserved)
                error = reserve(e, 0, needs_no_ballast(q, op)); /* the store must still take writes */
        else if (error == 0 && !runner_reserves(e, room))
                error = reserve_for(e, q, op, room);
        if (error < 0) {
                engine_finish(e, q, &(struct op_result){.error = error});
                return;
        }
        if (!become_runner_if_idle(e)) {
                post_for_runner(e, request_event(q, &head, op));
                return;
        }
        engine_check_stall(e);
        if (!e->stalled) {
                step_operation(e, q, op);
        } else {
                engine_lock(e);
                queue_push(&e->queue, request_event(q, &head, op));
                engine_unlock(e);
        }
        run_after_request(e);
}

void engine_submit(struct engine *e, const struct op *op, void (*done)(void *ctx, const struct op_result *result), void *ctx,
                   uint64_t *ret_token) {
        struct request *q = request_new(e, REQUEST_OPERATION, done, ctx);

        q->flags = SUBMIT_NO_KERNEL;
        if (ret_token)
                *ret_token = q->token;
        submit(e, q, op);
}

void engine_submit_fenced(struct engine *e, const struct op *op, struct fence *fence,
                          void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        struct request *q = request_new(e, REQUEST_OPERATION, done, ctx);

        q->fence = fence_ref(fence);
        q->flags = SUBMIT_NO_KERNEL | (fence ? SUBMIT_PATIENT : 0);
        submit(e, q, op);
}

static void post_barrier(struct engine *e, struct request *q) {
        struct event *ev = event_new(EVENT_REQUEST, 0);
        ev->request = q;
        if (disk_watch_is_out(e->watch)) {
                disk_watch_refuse(e->watch, ev);
                return;
        }
        if (q->kind == REQUEST_BARRIER)
                engine_check_files(e);
        if (e->watch && become_runner_if_idle(e)) {
                run_event(e, ev);
                run_after_request(e);
        } else {
                post_for_runner(e, ev);
        }
}

void engine_barrier(struct engine *e, void (*done)(void *ctx, const struct op_result *result), void *ctx) {
        post_barrier(e, request_new(e, REQUEST_BARRIER, done, ctx));
}

/* While everything waits for the disk, replication learns of no withdrawal. The callers are answered all the same, as it would have done:
 * an operation that has begun goes on its way without its caller. */
void engine_answer_withdrawn(struct engine *e) {
        bool any = false;

        for (struct request *q; e->stalled && (q = request_table_take_early(e->requests, true));) {
                any = true;
                engine_finish(e, q, &(struct op_result){.error = q->kind == REQUEST_BARRIER ? -EINTR : -EIO});
        }
        if (any && e->hooks.invalidate_all) /* as effects_run() does */
                e->hooks.invalidate_all(e->hooks.ctx, NULL);
}

static void mark_withdrawn(struct request *q, void *ctx) {
        (void)ctx;
        q->withdrawn = true;
}

static void note_withdrawn(struct engine *e, void *ctx) {
        cleanup_free uint64_t *token = ctx;

        /* If it is not there, it has been answered, or has not begun: that is refused when the disk is full. */
        (void)request_table_visit(e->requests, *token, mark_withdrawn, NULL);
        engine_answer_withdrawn(e);
}

void engine_withdraw(struct engine *e, uint64_t token) {
        uint64_t *copy = xmalloc(sizeof(*copy));
        *copy = token;
        engine_post_call(e, note_withdrawn, copy);
        struct event *ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = REPL_WITHDRAW;
        ev->repl.withdraw.token = token;
        engine_post_async(e, ev, false);
}

void engine_invalidated(struct engine *e, uint64_t seq) {
        engine_lock(e);
        e->pending_invalidated = MAX_OF(e->pending_invalidated, seq);
        engine_unlock(e);
        engine_kick(e, ENGINE_BUDGET);
}

errint_t engine_writable(const struct engine *e) {
        return e->accepts && !e->failed && !disk_watch_is_out(e->watch) ? 0 : -EROFS;
}

bool engine_can_write(const struct engine *e) {
        return engine_writable(e) == 0 && !e->outvoted && !e->waits_for_room && !e->unrepaired;
}

/* --- the request layer's backend */

static void backend_submit(void *ctx, struct op *op, struct fence *fence, unsigned flags, uint64_t reserved,
                           void (*done)(void *, const struct op_result *), void *done_ctx, uint64_t *ret_token) {
        struct request *q = request_new(ctx, REQUEST_OPERATION, done, done_ctx);

        q->from_backend = true;
        q->accepted = reserved > 0;
        q->reserved = reserved;
        q->flags = flags;
        q->fence = fence_ref(fence);
        if (ret_token)
                *ret_token = q->token;
        submit(ctx, q, op);
}
static void backend_barrier(void *ctx, struct position upto, bool ordered, void (*done)(void *, const struct op_result *), void *done_ctx) {
        struct request *q = request_new(ctx, REQUEST_BARRIER, done, done_ctx);

        q->from_backend = true;
        q->flags = SUBMIT_PATIENT;
        q->upto = upto;
        q->ordered = ordered;
        post_barrier(ctx, q);
}
static void backend_echo(void *ctx, bool is_member, unsigned flags, void (*done)(void *, const struct op_result *), void *done_ctx) {
        struct request *q = request_new(ctx, REQUEST_ECHO, done, done_ctx);
        errint_t error = reserve(ctx, 0, true); /* the machine stands still on a full disk */

        q->is_member = is_member;
        q->flags = flags;
        if (error < 0)
                engine_finish(ctx, q, &(struct op_result){.error = error});
        else
                post_barrier(ctx, q);
}
static void backend_withdraw(void *ctx, uint64_t token) {
        engine_withdraw(ctx, token);
}
static errint_t backend_reserve(void *ctx, uint64_t bytes, bool frees) {
        struct engine *e = ctx;
        errint_t error = engine_writable(e);
        return error < 0 ? error : reserve(e, bytes, frees);
}
static void backend_release(void *ctx, uint64_t bytes) {
        struct engine *e = ctx;
        e->config.store->ops->release(e->config.store, bytes);
}
static errint_t backend_writable(void *ctx) {
        return engine_writable(ctx);
}
static struct fs_standing backend_standing(void *ctx) {
        const struct engine *e = ctx;
        return (struct fs_standing){engine_primary_epoch(e), atomic_load(&e->early_answers), atomic_load(&e->patient)};
}
static void backend_arm(void *ctx, uint64_t at_ms) {
        struct engine *e = ctx;
        engine_lock(e);
        if (e->tick_at == 0 || at_ms < e->tick_at) {
                e->tick_at = MAX_OF(at_ms, 1u);
                (void)pthread_cond_signal(&e->engine_cond);
        }
        engine_unlock(e);
}
static void backend_realtime(void *ctx, struct timestamp *ret) {
        struct engine *e = ctx;
        e->config.env->realtime(e->config.env->ctx, &ret->sec, &ret->nsec);
}
static uint64_t backend_monotonic_ms(void *ctx) {
        return engine_now_ms(ctx);
}

static void backend_self(void *ctx, uint32_t *ret_node, uint64_t *ret_incarnation) {
        const struct engine *e = ctx;
        *ret_node = e->node;
        *ret_incarnation = e->config.repl.incarnation;
}

struct fs_backend engine_backend(struct engine *e) {
        return (struct fs_backend){
                .submit = backend_submit,
                .barrier = backend_barrier,
                .echo = backend_echo,
                .keep_lost = engine_keep_lost,
                .withdraw = backend_withdraw,
                .reserve = backend_reserve,
                .release = backend_release,
                .writable = backend_writable,
                .standing = backend_standing,
                .arm = backend_arm,
                .realtime = backend_realtime,
                .monotonic_ms = backend_monotonic_ms,
                .self = backend_self,
                .ctx = e,
        };
}
