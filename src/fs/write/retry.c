/* retry.c: see retry.h. */
#include "retry.h"

#include "base/hold.h"
#include "content_flight.h"
#include "core/mapping_claim.h"
#include "internal.h"

static bool has_only_content(const struct node *n) {
        const struct flight *f = n->queue;

        while (f && f->kind == FLIGHT_CONTENT)
                f = f->next;
        return !f;
}

static bool is_record_lock(const struct flight *f) {
        return (f->op.kind == OP_LOCK || f->op.kind == OP_UNLOCK) &&
               !(f->op.lock.flags & LOCK_WHOLE) && f->op.lock.owner != MAPPING_OWNER;
}

/* After an unknown outcome. */
static bool may_repeat(const struct flight *f) {
        const struct content_flight *c = content_of(f);

        return c && !c->edit.append && guard_has_stores(f->guard);
}

/* Only content can be prepared twice. */
static bool may_resume(const struct flight *f) {
        return f->guard && (f->kind == FLIGHT_CONTENT || !f->prepare);
}

/* The node's lock is held. */
static bool has_pages(const struct flight *f) {
        return may_repeat(f) && mapping_keeps_stores(&f->node->mapping);
}

/* The same, and neither a call nor a restart needs their outcome. */
static bool keeps_pages(const struct flight *f) {
        const struct flight *other = f->node->queue;

        while (other && (other->kind == FLIGHT_CONTENT || is_record_lock(other)))
                other = other->next;
        return !other && has_pages(f) && !atomic_load(&f->fs->paused);
}

struct flight *retry_passing(const struct node *n) {
        struct flight *f = n->queue;

        while (f && (!flight_is_waiting(f) || f->kind == FLIGHT_CONTENT))
                f = f->next;
        return f && is_record_lock(f) && f->state != FLIGHT_HELD ? f : NULL;
}

static uint64_t deadline(const struct node *n, uint64_t now_ms) {
        if (!n->fs->config.clustered || !has_only_content(n))
                return 0;
        return mapping_keeps_stores(&n->mapping) ? UINT64_MAX : now_ms + RETRY_MS;
}

errint_t retry_timer(struct node *n, uint64_t now_ms) {
        const bool writable = fs_writable(n->fs) == 0;

        (void)pthread_mutex_lock(&n->lock);
        if (n->retry.until_ms == 0 || !n->queue)
                n->retry.until_ms = deadline(n, now_ms);
        const bool waits = n->retry.waiting && !writable && now_ms < n->retry.until_ms;
        n->retry.waiting = waits;
        (void)pthread_mutex_unlock(&n->lock);
        if (!waits)
                return node_send(n);
        node_list_again(n, now_ms);
        return 0;
}

/* Sending f again would put it after another open file's later writes. */
static bool is_overtaken(const struct flight *f) {
        const bool pages = has_pages(f);

        for (f = f->next; f; f = f->next)
                if (!flight_is_waiting(f) && f->kind != FLIGHT_FENCE &&
                    !guard_is_suspended(f->guard) && !(pages && is_record_lock(f)))
                        return true;
        return false;
}

/* The node's lock is held. */
static bool requeue(struct flight *f) {
        const struct content_flight *c = content_of(f);

        if ((c && c->state != CONTENT_PENDING) || is_overtaken(f))
                return false;
        flight_move(f, FLIGHT_QUEUED);
        return true;
}

static bool waits_for_lock(struct flight *f) {
        f->launch.resumed = true;
        if (f->node) {
                HOLD(&f->node->lock);
                if (!requeue(f))
                        return false;
        } else {
                flight_move(f, FLIGHT_QUEUED);
        }
        flight_resume(flight_ref(f));
        return true;
}

/* The node's lock is held. */
static bool only_closes_of_logs_wait(const struct node *n) {
        for (const struct flight *f = n->queue; f; f = f->next)
                if (f->kind != FLIGHT_CONTENT &&
                    !(f->kind == FLIGHT_FENCE && fence_gate(f)->closes_log))
                        return false;
        return !has_only_content(n);
}

/* Takes out the fences, and the locks that have passed. The node's lock is held. */
static GSList *take_calls(struct node *n) {
        GSList *calls = NULL;

        for (n->queue_tail = &n->queue; *n->queue_tail;) {
                struct flight *f = *n->queue_tail;
                if (f->kind != FLIGHT_FENCE && !(f->state == FLIGHT_DONE && is_record_lock(f))) {
                        n->queue_tail = &f->next;
                        continue;
                }
                *n->queue_tail = steal_pointer(&f->next);
                calls = g_slist_prepend(calls, f);
        }
        return calls;
}

static void end_call(gpointer call) {
        struct flight *f = call;

        if (f->kind == FLIGHT_FENCE) {
                gate_fail(fence_gate(f), -EIO);
                gate_pass(fence_gate(f));
        }
        flight_unref(f);
}

unsigned retry_flags(const struct flight *f) {
        return (may_repeat(f) ? SUBMIT_REPEATABLE : 0u) | (may_resume(f) ? SUBMIT_RESUMABLE : 0u) |
               (f->kind == FLIGHT_CONTENT || f->guard ? SUBMIT_PATIENT : 0u);
}

static bool is_unsure(const struct flight *f) {
        const struct content_flight *c = content_of(f);

        return c && c->unsure;
}

bool retry_is_repeating(struct node *n) {
        HOLD(&n->lock);
        return n->queue && is_unsure(n->queue);
}

errint_t retry_outcome(struct flight *f, errint_t error) {
        if (error == -EROFS && (is_unsure(f) || f->launch.resumed))
                return -EIO;
        if (error != -EIO || !may_repeat(f))
                return error;
        HOLD(&f->node->lock);
        return content_of(f)->state == CONTENT_IN_TREE && keeps_pages(f) ? 0 : error;
}

bool retry_takes(struct flight *f, errint_t error) {
        const struct fs_backend *b = backend_of(f->fs);
        struct content_flight *c = content_of(f);
        struct node *n = f->node;

        if (error == -ENOLCK && may_resume(f) && guard_is_suspended(f->guard))
                return waits_for_lock(f);
        if (!c)
                return false;
        const bool unsure = error == -EIO && c->submitted && may_repeat(f);
        if (error != -EROFS && !unsure)
                return false;
        const uint64_t now_ms = b->monotonic_ms(b->ctx);
        (void)pthread_mutex_lock(&n->lock);
        uint64_t until_ms = n->retry.until_ms;
        if (f->guard && f->fs->config.clustered &&
            (until_ms != 0 || only_closes_of_logs_wait(n) || keeps_pages(f)))
                until_ms = UINT64_MAX;
        c->unsure |= unsure;
        const bool takes = now_ms < until_ms && requeue(f);
        GSList *calls = takes ? take_calls(n) : NULL;
        if (takes)
                n->retry = (struct retry){.until_ms = until_ms, .waiting = true};
        (void)pthread_mutex_unlock(&n->lock);
        if (takes) {
                node_list_again(n, now_ms);
                node_pump(n);
        }
        g_slist_free_full(calls, end_call);
        return takes;
}
