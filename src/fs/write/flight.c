/* flight.c: see flight.h. */
#include "flight.h"

#include "base/hold.h"
#include "call/admit.h"
#include "content_flight.h"
#include "core/op_traits.h"
#include "lock/reclaim.h"

struct timestamp fs_now(struct fs *fs) {
        struct timestamp t;
        backend_of(fs)->realtime(backend_of(fs)->ctx, &t);
        return t;
}

void fill_caller(struct fs *fs, const struct fs_caller *c, struct op_caller *ret) {
        *ret = (struct op_caller){.uid = c->uid, .gid = c->gid, .pid = c->pid};
        if (c->pid > 0)
                backend_of(fs)->identify(ret);
}

struct flight *flight_new(struct fs *fs, struct node *n, const struct fs_caller *c, enum op_kind kind, struct fs_reply *reply) {
        return flight_init(NEW(struct flight), fs, n, c, kind, reply);
}

struct flight *flight_init(struct flight *f, struct fs *fs, struct node *n, const struct fs_caller *c, enum op_kind kind,
                           struct fs_reply *reply) {
        atomic_init(&f->refs, 1);
        f->fs = fs;
        f->node = n ? node_ref(n) : NULL;
        f->kind = FLIGHT_OP;
        f->op.kind = kind;
        f->w.reply = reply;
        if (c) { /* without one, the caller holds locks and knows better */
                fill_caller(fs, c, &f->op.caller);
                f->thread = c->pid;
                f->op.time = fs_now(fs);
                f->op.as_owner = c->as_owner && op_kind_has(kind, OP_EDITS_INODE);
                f->guard = op_kind_has(kind, OP_KEPT_IF_LOST) ? fs_guard_new(fs, c->pid) : NULL;
        }
        if (reply) {
                f->w.unique = reply->unique;
                waiting_add(fs, &f->w);
        }
        return f;
}

struct flight *naming_flight_init(struct naming_flight *naming, struct fs *fs, struct node *n, const struct fs_caller *c,
                                  enum op_kind kind, struct fs_reply *reply) {
        struct flight *f = flight_init(&naming->flight, fs, n, c, kind, reply);
        f->kind = FLIGHT_NAMING;
        return f;
}

struct fs_caller flight_caller(const struct flight *f) {
        return (struct fs_caller){.uid = f->op.caller.uid, .gid = f->op.caller.gid, .pid = f->thread};
}

struct flight *flight_ref(struct flight *f) {
        (void)atomic_fetch_add(&f->refs, 1);
        return f;
}

void flight_unref(struct flight *f) {
        if (!f || atomic_fetch_sub(&f->refs, 1) != 1)
                return;
        INVARIANT(f->state == FLIGHT_NEW || f->state == FLIGHT_DONE);
        for (unsigned i = 0; i < f->n_owned; i++)
                free(f->owned[i]);
        if (f->kind == FLIGHT_CONTENT)
                content_flight_clear(content_of(f));
        blob_unref(f->op.payload.source);
        fs_guard_free(f->guard);
        path_use_free(f->use);
        fence_unref(f->fence);
        if (f->node)
                node_unref(f->node);
        free(f);
}

const void *flight_own(struct flight *f, const void *p, size_t n) {
        PRE(f->n_owned < FLIGHT_OWNED);
        char *copy = xmalloc(n + 1);
        copy[n] = '\0';
        if (n > 0)
                memcpy(copy, p, n);
        f->owned[f->n_owned++] = copy;
        return copy;
}

struct op_name flight_own_name(struct flight *f, const char *name) {
        size_t len = strlen(name);
        return (struct op_name){flight_own(f, name, len), len};
}

/* --- states */

static const bool may_move[FLIGHT_DONE + 1][FLIGHT_DONE + 1] = {
        [FLIGHT_NEW] = {[FLIGHT_HELD] = true, [FLIGHT_QUEUED] = true, [FLIGHT_DONE] = true},
        [FLIGHT_HELD] = {[FLIGHT_QUEUED] = true},
        [FLIGHT_QUEUED] = {[FLIGHT_LAUNCHED] = true},
        [FLIGHT_LAUNCHED] = {[FLIGHT_QUEUED] = true, [FLIGHT_DONE] = true},
};

static void check_move(const struct flight *f, enum flight_state to) {
        const struct content_flight *c = content_of(f);
        INVARIANT(may_move[f->state][to]);
        if (f->state == FLIGHT_NEW && to == FLIGHT_DONE)
                INVARIANT(f->kind == FLIGHT_FENCE || !f->node);
        if (to == FLIGHT_HELD)
                INVARIANT(f->op.kind == OP_UNLOCK && f->node);
        if (c && to == FLIGHT_QUEUED)
                INVARIANT(c->state == CONTENT_PENDING);
        if (c && to == FLIGHT_DONE)
                INVARIANT(c->state != CONTENT_PENDING && c->reserved == 0);
}

void flight_move(struct flight *f, enum flight_state to) {
        if (invariants_are_checked)
                check_move(f, to);
        f->state = to;
}

/* These two take the node's lock, if there is a node. */
static void mark_launched(struct flight *f) {
        if (f->node)
                (void)pthread_mutex_lock(&f->node->lock);
        flight_move(f, FLIGHT_LAUNCHED);
        if (f->node)
                (void)pthread_mutex_unlock(&f->node->lock);
}

static bool is_launched(const struct flight *f) {
        if (!f->node)
                return f->state == FLIGHT_LAUNCHED;
        HOLD(&f->node->lock);
        return f->state == FLIGHT_LAUNCHED;
}

static bool head_is_unanswered(const struct node *n) {
        return !n->queue || n->queue->state != FLIGHT_DONE;
}

void flight_queue(struct node *n, struct flight *f) {
        if (f->state == FLIGHT_NEW) /* an unlock may be HELD, and a fence is DONE */
                flight_move(f, FLIGHT_QUEUED);
        if (f->kind != FLIGHT_CONTENT) /* somebody waits for it */
                n->retry = (struct retry){0};
        *n->queue_tail = f;
        n->queue_tail = &f->next;
        INVARIANT(head_is_unanswered(n));
}

/* --- orphans: unlinked, but open here: nobody else knows them */

/* The inode that an operation changes, where it changes one alone. */
static bool changes_inode(const struct op *op, uint64_t *ret_ino) {
        if (!op_kind_has(op->kind, OP_EDITS_INODE))
                return false;
        *ret_ino = op_target(op, 0).ino;
        return true;
}

static bool changes_orphan(const struct flight *f, const struct tree *t) {
        uint64_t ino = 0;
        return changes_inode(&f->op, &ino) && tree_is_orphan(t, ino);
}

static struct op_result apply_to_orphan(const struct flight *f, struct tree *t) {
        struct op op = f->op;
        struct op_result result = {0};
        cleanup_free uint8_t *data = NULL;
        const struct content_flight *c = content_of(f);
        errint_t r = temp_edit_by_rules(f->fs, t, &op);
        if (r == 0 && c) {
                r = edit_payload(&c->edit, c->source, &data, &op.payload.len);
                op.payload.form = FORM_RAW;
                op.payload.data = data;
                op.payload.raw_len = op.payload.len;
        }
        if (r == 0)
                r = unlinked_apply(f->fs, t, &op, &result);
        if (r < 0)
                result = (struct op_result){.error = r};
        return result;
}

/* The room in the store that was reserved for its writes. The caller passes it on, or releases it. */
static uint64_t take_reserved(struct flight *f) {
        struct content_flight *c = content_of(f);
        if (!c)
                return 0;
        uint64_t reserved = c->reserved;
        c->reserved = 0;
        return reserved;
}

static void release_reserved(struct flight *f) {
        uint64_t reserved = take_reserved(f);
        if (reserved > 0)
                backend_of(f->fs)->release(backend_of(f->fs)->ctx, reserved);
}

static bool launch_to_orphan(struct flight *f) {
        struct fs *fs = f->fs;
        struct op_result result = {0};
        struct state *s = shared_state_write(fs->config.state);
        bool still = changes_orphan(f, s->tree);
        if (still) {
                mark_launched(f);
                result = f->outcome.orphan_result = apply_to_orphan(f, s->tree);
                f->outcome.orphaned = true;
                if (f->kind == FLIGHT_CONTENT)
                        content_settle(content_of(f), result.error);
                unlinked_review(fs, s->tree, f->node->ino);
        }
        shared_state_done_write(fs->config.state);
        if (!still)
                return false;
        release_reserved(f);
        flight_ref(f);
        flight_done(f, &result);
        return true;
}

/* --- launching */

static struct fence *fence_of(const struct flight *f) {
        return f->fence ? f->fence : fs_guard_fence(f->guard);
}

/* Its lock is lost, or a write before it is. */
static bool is_refused(const struct flight *f) {
        return guard_is_fenced(f->guard) || sequences_have_failed(flight_sequences(f));
}

/* A change under a lock has to be seen by the next holder, whatever becomes of this node. */
static bool may_be_answered_early(const struct flight *f) {
        return op_kind_has(f->op.kind, OP_KEPT_IF_LOST) && !f->guard && !flight_omits_edit(f);
}

static void omit_edit(struct op *op) {
        op->write.keep = op->write.size = BLOB_KEEP_ALL;
        op->write.n_extents = 0;
}

/* The inode of the i-th file that the flight gives a name; 0: none. */
static uint64_t named_file(const struct flight *f, size_t i) {
        if (f->kind != FLIGHT_NAMING)
                return 0;
        return CONTAINER_OF(f, const struct naming_flight, flight)->inos[i];
}

/* The last checks before the operation leaves this node. */
static errint_t prepare_launch(struct flight *f) {
        if (f->node && atomic_load(&f->node->gone))
                return -ESTALE;
        if (is_refused(f))
                return -EIO;
        errint_t r = f->prepare ? f->prepare(f) : 0;
        if (r == 0 && guard_is_suspended(f->guard) && !fs_is_patient(f->fs))
                r = fs_writable(f->fs);
        for (size_t i = 0; i < FLIGHT_NAMED && r == 0; i++)
                if (named_file(f, i) != 0)
                        r = incomplete_check(f->fs, named_file(f, i));
        return r;
}

static unsigned flags_of_launch(const struct flight *f, bool followed) {
        unsigned flags = f->submit_flags | retry_flags(f);
        if (f->node && atomic_load(&f->node->fsyncs) > 0 && (f->kind == FLIGHT_CONTENT || f->op.kind == OP_ADOPT))
                flags |= SUBMIT_SYNCED;
        if (followed)
                flags |= SUBMIT_FOLLOWED;
        if (may_be_answered_early(f))
                flags |= SUBMIT_ORDINARY;
        return flags;
}

static void launch_to_backend(struct flight *f, bool followed) {
        struct fs *fs = f->fs;
        const struct fs_backend *b = backend_of(fs);
        struct content_flight *c = content_of(f);
        struct payload payload = {0};
        errint_t r = prepare_launch(f);
        struct op op = f->op; /* the flight's own stays as it is: it may have to be applied to an orphan, by another thread */
        if (flight_omits_edit(f))
                omit_edit(&op);
        if (r == 0)
                r = quota_admit(fs, &op);
        if (r == 0 && c && !flight_omits_edit(f))
                r = content_payload(c, &op, &payload);
        mark_launched(f);
        if (c)
                c->submitted = r == 0;
        flight_ref(f); /* for flight_done */
        if (r < 0) {
                release_reserved(f);
                flight_done(f, &(struct op_result){.error = r});
                return;
        }
        uint64_t token = 0;
        unsigned flags = flags_of_launch(f, followed);
        f->launch.use_mark = path_uses_mark(fs);
        f->launch.sent_ms = fs_can_lag(fs) ? fs_now_ms(fs) : 0;
        b->submit(b->ctx, &op, fence_of(f), flags, take_reserved(f), flight_done, f, &token);
        waiting_launched(fs, &f->w, token);
        payload_done(fs, &payload);
}

/* false: it changes an orphan, and must wait until what was sent before has been answered (perhaps with ENOENT, and applied to the
 * orphan then): else the older would overwrite the newer. While its path is in doubt, only the cluster can say whether it may. */
static bool flight_launch(struct flight *f, bool alone, bool followed) {
        uint64_t ino;
        if (reclaims_hold_back(f))
                return false;
        bool in_doubt = sequences_bind(flight_sequences(f), f->fence) || path_use_bind(f->use, f->fence);
        if (f->node && atomic_load(&f->node->temp.in_doubt)) { /* see struct temp_mark */
                if (alone)
                        launch_to_backend(f, followed);
                return alone;
        }
        if (f->node && changes_inode(&f->op, &ino) && !is_refused(f)) {
                const struct state *s = shared_state_read(f->fs->config.state);
                bool orphan = changes_orphan(f, s->tree);
                shared_state_done_read(f->fs->config.state);
                if (orphan && !alone)
                        return false;
                if (orphan && !in_doubt && launch_to_orphan(f))
                        return true;
        }
        launch_to_backend(f, followed);
        return true;
}

/* A new name waits for the writes whose loss would make the file incomplete. Nothing overtakes an edit that may still have to be sent. */
static bool depends_on(const struct flight *f, const struct flight *before) {
        if (flight_omits_edit(before))
                return true;
        if (named_file(f, 0) != 0)
                return sequences_start_file(flight_sequences(before));
        return sequences_intersect(flight_sequences(before), flight_sequences(f));
}

static bool has_to_wait(const struct node *n, const struct flight *f) {
        for (const struct flight *before = n->queue; before != f; before = before->next)
                if (before->state != FLIGHT_DONE && depends_on(f, before))
                        return true;
        return f->state == FLIGHT_HELD || n->retry.waiting;
}

static struct flight *next_to_launch(const struct node *n) {
        struct flight *f = n->queue;
        if (n->retry.waiting)
                return retry_passing(n);
        while (f && !flight_is_waiting(f))
                f = f->next;
        return f && !has_to_wait(n, f) ? f : NULL;
}

void node_pump(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        struct flight *f = NULL;
        INVARIANT(head_is_unanswered(n));
        if (n->pumping) {
                n->pump_again = true;
                (void)pthread_mutex_unlock(&n->lock);
                return;
        }
        n->pumping = true;
        while ((f = next_to_launch(n))) {
                bool alone = n->queue == f;
                bool followed = f->next && flight_is_waiting(f->next) && !has_to_wait(n, f->next);
                n->pump_again = false;
                flight_ref(f);
                (void)pthread_mutex_unlock(&n->lock);
                bool went = flight_launch(f, alone, followed);
                flight_unref(f);
                (void)pthread_mutex_lock(&n->lock);
                if (!went && !n->pump_again)
                        break;
        }
        n->pumping = false;
        (void)pthread_mutex_unlock(&n->lock);
}

/* It has no node, and so no queue. Eats the caller's reference. */
static void launch_alone(struct flight *f) {
        if (!reclaims_hold_back(f)) {
                (void)path_use_bind(f->use, f->fence);
                launch_to_backend(f, false);
        }
        flight_unref(f);
}

void flight_resume(struct flight *f) {
        if (!f->node) {
                launch_alone(f);
                return;
        }
        node_pump(f->node);
        flight_unref(f);
}

void flight_go(struct flight *f) {
        struct node *n = f->node ? node_ref(f->node) : NULL;
        if (f->w.reply && op_kind_has(f->op.kind, OP_KEPT_IF_LOST))
                f->use = path_use_of_call(f->fs, op_target(&f->op, 0).ino, op_target(&f->op, 1).ino, f->op.caller.uid);
        if (f->use)
                f->fence = guard_fence_ref(f->guard);
        if (!n) {
                flight_move(f, FLIGHT_QUEUED);
                launch_alone(f);
                return;
        }
        (void)pthread_mutex_lock(&n->lock);
        flight_queue(n, f);
        (void)pthread_mutex_unlock(&n->lock);
        node_pump(n);
        node_unref(n);
}

/* --- landing */

uint64_t flight_epoch(const struct flight *f) {
        return f->outcome.takeovers == atomic_load(&f->fs->takeovers) ? f->outcome.epoch : 0;
}

void flight_applied(struct flight *f, struct state *s, const struct op_result *result) {
        struct op_result r = *result;
        uint64_t ino = 0;
        INVARIANT(is_launched(f));
        if (changes_inode(&f->op, &ino))
                past_overrule(f->fs, ino);
        f->outcome.epoch = s->pos.epoch;
        f->outcome.takeovers = atomic_load(&f->fs->takeovers);
        f->outcome.stale = r.error == -ENOENT && !fence_allows_epoch(f->fence, s->pos.epoch);
        if (r.error == -ENOENT && !f->outcome.stale && !f->outcome.orphaned && changes_orphan(f, s->tree)) { /* its last name went first */
                f->outcome.orphan_result = apply_to_orphan(f, s->tree);
                f->outcome.orphaned = true;
        }
        if (f->outcome.orphaned)
                r = f->outcome.orphan_result;
        if (f->node)
                atomic_store(&f->node->applied_seq, s->pos.seq);
        if (f->kind == FLIGHT_CONTENT)
                content_applied(content_of(f), s, r.error);
        if (f->outcome.orphaned)
                unlinked_review(f->fs, s->tree, op_target(&f->op, 0).ino);
        if (f->applied_fn)
                f->applied_fn(f, s, &r);
        if (f->w.reply && f->w.reply->ops->placed)
                f->w.reply->ops->placed(f->w.reply, s->pos);
}

/* Answered flights leave the queue from its head, fences with them. */
static void node_retire(struct node *n, struct flight *f) {
        struct flight *gone = NULL, **tail = &gone;
        (void)pthread_mutex_lock(&n->lock);
        flight_move(f, FLIGHT_DONE);
        while (n->queue && n->queue->state == FLIGHT_DONE) {
                struct flight *head = n->queue;
                n->queue = head->next;
                if (!n->queue)
                        n->queue_tail = &n->queue;
                head->next = NULL;
                if (head->kind == FLIGHT_FENCE)
                        gate_reached(head);
                *tail = head;
                tail = &head->next;
        }
        (void)pthread_mutex_unlock(&n->lock);
        node_pump(n);
        while (gone) {
                struct flight *head = gone;
                gone = head->next;
                if (head->kind == FLIGHT_FENCE)
                        gate_pass(fence_gate(head));
                flight_unref(head);
        }
}

/* The error for the caller, from the one that retry_outcome has left. */
static errint_t translate_error(const struct flight *f, errint_t error) {
        const struct content_flight *c = content_of(f);
        if (error == -ENOTUNIQ)
                return -EEXIST;
        if (error == -ENOLCK && fence_of(f))
                return -EIO;
        if (error == -ENOENT && f->outcome.stale)
                return -ESTALE;
        if (error == -EROFS && c && c->unchanged.state == UNCHANGED_WRONG) /* the times have changed */
                return -EIO;
        if (error == 0 && f->outcome.failed < 0)
                return f->outcome.failed;
        return error;
}

void flight_done(void *ctx, const struct op_result *result) {
        struct flight *f = ctx;
        struct content_flight *c = content_of(f);
        struct op_result r = f->outcome.orphaned ? f->outcome.orphan_result : *result;
        if (retry_takes(f, r.error) || (c && unchanged_takes(c, r.error))) {
                flight_unref(f);
                return;
        }
        if (c && r.error < 0)
                content_keep_lost(c, r.error);
        r.error = retry_outcome(f, r.error);
        waiting_remove(f->fs, &f->w);
        f->outcome.not_unique = r.error == -ENOTUNIQ;
        r.error = translate_error(f, r.error);
        if (flight_epoch(f) != 0 && result->error != -EIO && fs_can_lag(f->fs)) {
                path_uses_confirm(f->fs, f->launch.use_mark, f->outcome.epoch);
                admission_answered(f->fs, f->outcome.epoch, f->launch.sent_ms);
        }
        if (r.error == 0 && !f->outcome.orphaned)
                guard_answered(f->guard, false);
        if (c)
                content_answered(c, &r);
        if (f->finish)
                f->finish(f, &r);
        if (f->node)
                node_retire(f->node, f);
        else
                flight_move(f, FLIGHT_DONE);
        flight_unref(f);
}
