/* disk_watch.c: see disk_watch.h. */
#include "disk_watch.h"

#include "base/disk_wait.h"
#include "base/hold.h"
#include "base/io.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/waker.h"
#include "engine_internal.h"
#include "log_queue.h"
#include "repl/standing.h"
#include "reserver.h"

#define HANG_MS UINT64_C(4000) /* in one call to the disk; ack_timeout if that is shorter */
#define TICK_MS 50             /* during a hang */
/* Nobody expels a newcomer, and one long flush should not cost it its transfer. It leaves after
 * this many times HANG_MS, or when so much has arrived during the hang. */
#define BEHIND_FACTOR 4u
#define BEHIND_BYTES  (16 * MIB)

struct disk_watch {
        struct engine *engine;
        struct reserver *reserver;
        struct thread_loop loop;
        _Atomic uint64_t hang_ms;
        _Atomic unsigned outages; /* whose REPL_DISK_BACK has not been stepped */

        pthread_mutex_t lock; /* guards the next two, and orders changes of the presence */
        struct standing standing;
        unsigned departures; /* those of the outages in which it has left the group */

        /* The thread's own: */
        bool hung, out, left;
        uint64_t behind_bytes; /* when the hang was noticed */
        uint64_t left_ms;
};

struct disk_watch *disk_watch_new(struct engine *e) {
        struct disk_watch *w = NEW(struct disk_watch);

        w->engine = e;
        w->reserver = reserver_new();
        (void)pthread_mutex_init(&w->lock, NULL);
        const errint_t error = waker_open(&w->loop.wake);
        POST(error == 0);
        disk_watch_set_timeout(w, e->config.repl.ack_timeout_ms);
        return w;
}

void disk_watch_free(struct disk_watch *w) {
        if (!w)
                return;
        reserver_free(w->reserver);
        cleanup_fdp_(&w->loop.wake);
        (void)pthread_mutex_destroy(&w->lock);
        free(w);
}

void disk_watch_set_timeout(struct disk_watch *w, uint64_t ack_timeout_ms) {
        if (!w)
                return;
        atomic_store(&w->hang_ms, MIN_OF(ack_timeout_ms ?: REPL_ACK_TIMEOUT_MS, HANG_MS));
        waker_wake(w->loop.wake);
}

void disk_watch_observe(struct disk_watch *w, const struct repl_event *ev) {
        if (!w)
                return;
        HOLD(&w->lock);
        standing_observe(&w->standing, w->engine->node, ev);
}

bool disk_watch_is_out(const struct disk_watch *w) {
        return w && atomic_load(&w->outages) > 0;
}

errint_t disk_watch_reserve(struct disk_watch *w, uint64_t bytes, bool frees) {
        return reserver_reserve(w->reserver, w->engine->config.store, bytes, frees);
}

void disk_watch_rejoin(struct disk_watch *w, bool if_needed) {
        struct net *net = w->engine->net;

        HOLD(&w->lock);
        if (w->departures == 0) /* else the machine asks again when it learns of the next one */
                net->ops->set_presence(net, if_needed ? NET_IF_NEEDED : NET_PRESENT);
}

static struct standing standing_of(struct disk_watch *w) {
        HOLD(&w->lock);
        return w->standing;
}

/* --- requests */

/* An unlock goes on without its caller. It is queued before the answer, so that the caller's next
 * request cannot overtake it. */
void disk_watch_refuse(struct disk_watch *w, struct event *request) {
        const struct engine_request caller = *request->request;

        if (!caller.is_unlock) {
                engine_finish(w->engine, request->request, &(struct op_result){.error = -EROFS});
                free(request);
                return;
        }
        request->request->detached = true;
        request->request->from_backend = false;
        engine_post_async(w->engine, request, false);
        caller.done(caller.ctx, &(struct op_result){.error = -EIO});
}

/* Only the machine knows which of its requests were sent, so all have an unknown outcome. Some
 * calls wait for a timer of the request layer, and the engine's thread may be the blocked one. */
static void end_calls(struct disk_watch *w) {
        struct engine *e = w->engine;
        struct event_queue unbegun;
        bool applied = false;

        for (struct engine_request *q; (q = request_table_take_early(e->requests, false));) {
                applied = applied || q->applied;
                engine_finish(e, q, &(struct op_result){.error = -EIO});
        }
        engine_take_waiting(e, &unbegun);
        for (struct event *ev; (ev = queue_pop(&unbegun));)
                disk_watch_refuse(w, ev);
        if (applied && e->hooks.invalidate_all) /* the kernel takes them for not applied */
                e->hooks.invalidate_all(e->hooks.ctx, NULL);
        HOLD(&e->lock);
        if (!e->ending)
                (void)engine_tick_if_due(e);
}

/* --- stepping out */

static bool is_left_out(const struct disk_watch *w, const struct standing *s, uint64_t hung_ms) {
        if (standing_verdict(s) != STANDING_BEHIND)
                return standing_verdict(s) == STANDING_OUT;
        return hung_ms >= BEHIND_FACTOR * atomic_load(&w->hang_ms) ||
               s->behind_bytes - w->behind_bytes >= BEHIND_BYTES;
}

static void begin_outage(struct disk_watch *w) {
        struct engine *e = w->engine;
        struct event *ev = event_new(EVENT_REPL, 0);

        w->out = true;
        (void)atomic_fetch_add(&w->outages, 1);
        reserver_refuse(w->reserver, true);
        ev->repl.kind = REPL_DISK_HUNG;
        engine_post_first(e, ev);
        engine_trace(e, "%s", REPL_DISK_HUNG_REASON);
        log_error("read-only: %s", REPL_DISK_HUNG_REASON);
        end_calls(w);
        if (e->hooks.stepped_out)
                e->hooks.stepped_out(e->hooks.ctx);
}

static void leave_group(struct disk_watch *w, const struct standing *s) {
        struct engine *e = w->engine;
        uint8_t farewell[STANDING_FAREWELL_SIZE];

        standing_farewell(s, e->config.repl.incarnation, farewell);
        /* If it is lost, the others report this node as missing. */
        (void)e->net->ops->send(e->net, &(struct iovec){farewell, sizeof(farewell)}, 1);
        w->left = true;
        w->left_ms = engine_now_ms(e);
        HOLD(&w->lock);
        w->departures++;
        e->net->ops->set_presence(e->net, NET_ABSENT);
}

static bool has_finished(struct engine *e) {
        HOLD(&e->lock);
        return e->left;
}

/* Returns whether more messages are waiting. */
static bool look_after_hang(struct disk_watch *w, uint64_t hung_ms) {
        struct engine *e = w->engine;
        const int received = e->net->ops->stand_in(e->net);
        const struct standing s = standing_of(w);

        if (has_finished(e))
                return false;
        if (!w->out && (received < 0 || is_left_out(w, &s, hung_ms)))
                begin_outage(w);
        if (w->out && !w->left && s.online)
                leave_group(w, &s);
        return received > 0;
}

/* --- coming back */

static void step_back(struct engine *e, void *ctx) {
        cleanup_free uint64_t *left_ms = ctx;
        struct disk_watch *w = e->watch;
        struct repl_event ev = {.kind = REPL_DISK_BACK, .now_ms = engine_now_ms(e)};

        ev.disk_back.left = left_ms != NULL;
        ev.disk_back.left_ms = left_ms ? *left_ms : 0;
        (void)pthread_mutex_lock(&w->lock);
        w->departures -= ev.disk_back.left;
        (void)pthread_mutex_unlock(&w->lock);
        engine_step(e, &ev);
        (void)atomic_fetch_sub(&w->outages, 1);
}

static void end_outage(struct disk_watch *w) {
        struct engine *e = w->engine;

        if (w->left && standing_of(w).online && !has_finished(e))
                return; /* the transport has yet to report the end of the connection */
        uint64_t *left_ms = w->left ? memcpy(NEW(uint64_t), &w->left_ms, sizeof(uint64_t)) : NULL;
        w->out = w->left = false;
        reserver_refuse(w->reserver, false);
        log_notice("the disk answers again");
        engine_post_queued_call(e, step_back, left_ms);
}

/* --- the thread */

/* Returns for how long it may sleep. */
static int look(struct disk_watch *w) {
        const uint64_t hung_ms = disk_wait_oldest_ms(), limit_ms = atomic_load(&w->hang_ms);
        const bool was_hung = w->hung;

        w->hung = hung_ms >= limit_ms;
        log_queue_set(w->hung);
        if (w->out)
                end_calls(w); /* some may just have been on their way */
        if (w->hung && was_hung)
                return look_after_hang(w, hung_ms) ? 0 : TICK_MS;
        /* One look proves nothing, since the whole process may have been stopped. */
        if (w->hung)
                w->behind_bytes = standing_of(w).behind_bytes;
        else if (w->out)
                end_outage(w);
        return w->hung || w->out ? TICK_MS : (int)(limit_ms - hung_ms);
}

static void *watch_main(void *arg) {
        struct disk_watch *w = arg;

        disk_wait_avoid(true);
        while (!w->loop.ending)
                if (io_is_readable(w->loop.wake, look(w)))
                        waker_clear(w->loop.wake);
        log_queue_set(false);
        return NULL;
}

errint_t disk_watch_start(struct disk_watch *w) {
        return thread_loop_start(&w->loop, "disk-watch", watch_main, w);
}

void disk_watch_stop(struct disk_watch *w) {
        if (!w)
                return;
        thread_loop_pause(&w->loop);
        reserver_wait(w->reserver);
        log_queue_wait();
}
