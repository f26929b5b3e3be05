/* gate.c: requests that wait for flights, and how any waiting request is interrupted. */
#include "flight.h"
#include "internal.h"

#define INTERRUPT_GATE_MS 300u
#define INTERRUPT_OP_MS   100u /* the backend takes a while more, if the operation is under way */

/* --- waiting requests */

void waiting_add(struct fs *fs, struct waiting *w) {
        if (w->unique == 0)
                return;
        (void)pthread_mutex_lock(&fs->waiting_lock);
        (void)g_hash_table_insert(fs->waiting, &w->unique, w);
        (void)pthread_mutex_unlock(&fs->waiting_lock);
}

static void not_due(struct fs *fs, struct waiting *w) {
        if (w->due_ms == 0)
                return;
        w->due_ms = 0;
        fs->n_interrupted--;
}

static void waiting_drop(struct fs *fs, struct waiting *w) {
        not_due(fs, w);
        if (w->unique != 0 && g_hash_table_lookup(fs->waiting, &w->unique) == w)
                (void)g_hash_table_remove(fs->waiting, &w->unique);
}

void waiting_remove(struct fs *fs, struct waiting *w) {
        (void)pthread_mutex_lock(&fs->waiting_lock);
        waiting_drop(fs, w);
        (void)pthread_mutex_unlock(&fs->waiting_lock);
}

void waiting_launched(struct fs *fs, struct waiting *w, uint64_t token) {
        if (w->unique == 0)
                return;
        (void)pthread_mutex_lock(&fs->waiting_lock);
        w->token = token;
        w->launched = true;
        bool withdrawn = w->withdrawn;
        (void)pthread_mutex_unlock(&fs->waiting_lock);
        if (withdrawn)
                backend_of(fs)->withdraw(backend_of(fs)->ctx, token);
}

/* The kernel does not say which signal it was. Most programs that handle one, and have what it interrupted go on (SA_RESTART), know no
 * close(2), mkdir(2) or rename(2) that fails with EINTR: timers, children that end and the threads of some runtimes signal all the time. So
 * an interruption counts only for a call that is still waiting a moment later. */
void fs_interrupt(struct fs *fs, uint64_t unique) {
        const struct fs_backend *b = backend_of(fs);
        if (events_interrupt(fs, unique)) /* as of a pipe: nothing has happened yet that could be doubtful */
                return;
        uint64_t at = b->monotonic_ms(b->ctx);
        (void)pthread_mutex_lock(&fs->waiting_lock);
        struct waiting *w = g_hash_table_lookup(fs->waiting, &unique);
        bool noted = w && w->due_ms == 0;
        if (noted) {
                at += w->is_gate ? INTERRUPT_GATE_MS : INTERRUPT_OP_MS;
                w->due_ms = at;
                fs->n_interrupted++;
        }
        (void)pthread_mutex_unlock(&fs->waiting_lock);
        if (noted)
                b->arm(b->ctx, at);
}

/* One whose interruption counts by now, or NULL and when the next one does, if any. waiting_lock held. */
static struct waiting *due(struct fs *fs, uint64_t now_ms, uint64_t *ret_next) {
        GHashTableIter i;
        gpointer value = NULL;
        if (fs->n_interrupted == 0)
                return NULL;
        g_hash_table_iter_init(&i, fs->waiting);
        while (g_hash_table_iter_next(&i, NULL, &value)) {
                struct waiting *w = value;
                if (w->due_ms != 0 && w->due_ms <= now_ms)
                        return w;
                if (w->due_ms != 0 && (*ret_next == 0 || w->due_ms < *ret_next))
                        *ret_next = w->due_ms;
        }
        return NULL;
}

/* An operation is withdrawn: the backend answers soon. A gate only waits: its caller goes, what it waited for goes on. */
static bool interrupt_one(struct fs *fs, uint64_t now_ms, uint64_t *ret_next) {
        struct fs_reply *reply = NULL;
        struct waiting *lock = NULL;
        bool withdraw = false;
        uint64_t token = 0;
        (void)pthread_mutex_lock(&fs->waiting_lock);
        struct waiting *w = due(fs, now_ms, ret_next);
        if (w && w->is_lock) {
                not_due(fs, w);
                lock = w;
                locks_waiting_ref(w);
        } else if (w && w->is_gate) {
                reply = steal_pointer(&w->reply);
                waiting_drop(fs, w);
        } else if (w) {
                not_due(fs, w);
                w->withdrawn = true;
                withdraw = w->launched;
                token = w->token;
        }
        (void)pthread_mutex_unlock(&fs->waiting_lock);
        if (lock)
                locks_interrupted(lock);
        if (reply)
                reply_err(reply, -EINTR);
        if (withdraw)
                backend_of(fs)->withdraw(backend_of(fs)->ctx, token);
        return w != NULL;
}

void waiting_tick(struct fs *fs, uint64_t now_ms) {
        uint64_t next = 0;
        do
                next = 0;
        while (interrupt_one(fs, now_ms, &next));
        if (next != 0)
                backend_of(fs)->arm(backend_of(fs)->ctx, next);
}

/* --- gates */

struct gate *gate_new(struct fs *fs, struct fs_reply *reply, void (*finish)(struct gate *g, errint_t error)) {
        struct gate *g = NEW(struct gate);
        g->fs = fs;
        g->w.reply = reply;
        g->w.is_gate = true;
        g->finish = finish;
        atomic_init(&g->count, 1);
        if (reply) {
                g->w.unique = reply->unique;
                waiting_add(fs, &g->w);
        }
        return g;
}

void gate_fail(struct gate *g, errint_t error) {
        int none = 0;
        if (error < 0)
                (void)atomic_compare_exchange_strong(&g->error, &none, error); /* the first counts */
}

struct fs_reply *gate_take_reply(struct gate *g) {
        (void)pthread_mutex_lock(&g->fs->waiting_lock);
        struct fs_reply *reply = steal_pointer(&g->w.reply);
        waiting_drop(g->fs, &g->w);
        (void)pthread_mutex_unlock(&g->fs->waiting_lock);
        return reply;
}

static void gate_open(struct gate *g) {
        g->finish(g, atomic_load(&g->error));
        waiting_remove(g->fs, &g->w);
        handle_unref(g->handle);
        sequence_unref(g->sequence);
        free(g);
}

static void gate_barrier_done(void *ctx, const struct op_result *result) {
        struct gate *g = ctx;
        gate_fail(g, result->error == 0 && fs_take_loss(g->fs, g->ino) ? -EIO : result->error);
        gate_open(g);
}

void fs_barrier_placed(struct fs *fs, void *done_ctx, struct position pos) {
        struct gate *g = done_ctx;
        (void)pthread_mutex_lock(&fs->waiting_lock); /* else an interruption could answer it meanwhile */
        if (g->w.reply && g->w.reply->ops->placed)
                g->w.reply->ops->placed(g->w.reply, pos);
        (void)pthread_mutex_unlock(&fs->waiting_lock);
}

void gate_pass(struct gate *g) {
        const struct fs_backend *b = backend_of(g->fs);
        if (atomic_fetch_sub(&g->count, 1) != 1)
                return;
        struct position upto = g->began;
        if (g->handle)
                upto.seq = MAX_OF(upto.seq, atomic_load(&g->handle->node->applied_seq));
        if (g->barrier && atomic_load(&g->error) == 0)
                b->barrier(b->ctx, upto, g->ordered, gate_barrier_done, g);
        else
                gate_open(g);
}

/* What a fence has to tell. A writer learns of its own losses. An fsync through a descriptor that has written nothing can only mean the
 * writes of others, so it learns of theirs, once. node->lock held. */
static errint_t gate_error(struct gate *g, struct node *n, uint64_t seen) {
        struct handle *h = g->handle;
        if (!h && !g->sequence)
                return seen == n->error_seq ? 0 : n->error;
        errint_t error = sequence_take_error(n, h ? h->sequence : g->sequence);
        if (h && g->barrier && !sequence_has_written(h->sequence) && h->error_seen != n->error_seq)
                error = n->error;
        if (error < 0)
                n->error_seen = true;
        if (h && (error < 0 || sequence_has_written(h->sequence)))
                h->error_seen = n->error_seq;
        return error;
}

/* A gate's place in the queue of a node. */
struct fence_flight {
        struct flight flight;
        struct gate *gate;
        uint64_t error_seq; /* of the node; later errors count */
};

static const struct fence_flight *fence_flight_of(const struct flight *f) {
        INVARIANT(f->kind == FLIGHT_FENCE);
        return CONTAINER_OF(f, const struct fence_flight, flight);
}

struct gate *fence_gate(const struct flight *f) {
        return fence_flight_of(f)->gate;
}

void gate_reached(const struct flight *f) {
        const struct fence_flight *fence = fence_flight_of(f);
        gate_fail(fence->gate, gate_error(fence->gate, f->node, fence->error_seq));
}

void gate_fence(struct gate *g, struct node *n, uint64_t seen) {
        if (!n->queue) { /* all is answered already */
                gate_fail(g, gate_error(g, n, seen));
                return;
        }
        struct fence_flight *fence = NEW(struct fence_flight);
        struct flight *f = flight_init(&fence->flight, g->fs, n, NULL, OP_NOTHING, NULL);
        f->kind = FLIGHT_FENCE;
        flight_move(f, FLIGHT_DONE);
        fence->gate = g;
        fence->error_seq = seen;
        (void)atomic_fetch_add(&g->count, 1);
        flight_queue(n, f);
}
