/* locks.c: flock(2) and fcntl(2) where they hold on all nodes: each is an operation, and what it finds is decided where it is applied
 * (core/lock.h). A request that is queued there waits here, until the operation that grants it is stable; interrupted, it is
 * withdrawn by an operation, which finds it waiting (EINTR) or granted (then the caller has the lock).
 *
 * The kernel says when locks of fcntl(2) end: at each close of the file by their owner (FLUSH); and those of an open file when it ends
 * (RELEASE). It does not say which kind of owner one is, so a handle remembers who locked through it: whatever they still hold at its end
 * goes.
 *
 * A node that was not primary for a while may find that its locks were given to others: grants.h and guard.h say what is refused then. */
#include "call/admit.h"
#include "internal.h"
#include "write/flight.h"

#include "lock_request.h"
#include "reclaim.h"
#include "strays.h"
#include <fcntl.h>

#define RETRIES 16u

static errint_t admit(struct fs *fs, const struct op *op, struct lock_reservation *ret) {
        struct lock_owner o = self(fs, op->lock.owner);
        errint_t r = lock_budget_admit(fs->lock_budget, shared_state_read(fs->config.state), &o, op, ret);
        shared_state_done_read(fs->config.state);
        if (r < 0)
                fs_log_refusals(fs);
        return r;
}

static void release_reservation(struct fs *fs, const struct op *op, const struct lock_reservation *reservation) {
        lock_budget_finish(fs->lock_budget, shared_state_read(fs->config.state), op, reservation);
        shared_state_done_read(fs->config.state);
}

static struct lock_reservation *reservation_of(struct flight *f) {
        return &CONTAINER_OF(f, struct lock_flight, flight)->reservation;
}

errint_t lock_flight_charge(struct flight *f) {
        struct lock_owner o = self(f->fs, f->op.lock.owner);
        errint_t r = lock_budget_admit(f->fs->lock_budget, shared_state_read(f->fs->config.state), &o, &f->op, reservation_of(f));
        shared_state_done_read(f->fs->config.state);
        return r;
}

void lock_flight_recount(struct flight *f) {
        release_reservation(f->fs, &f->op, reservation_of(f));
}

/* --- operations that release --- */

struct unlock_flight {
        struct lock_flight lock;
        struct gate *gate; /* of the call that waits for it; NULL: none */
};

static struct unlock_flight *unlock_of(struct flight *f) {
        return CONTAINER_OF(f, struct unlock_flight, lock.flight);
}

/* The OP_LOCK or OP_WITHDRAW of a request. */
struct request_flight {
        struct flight flight;
        struct lock_request *request; /* a reference */
};

static struct flight *request_flight_new(struct fs *fs, struct node *n, const struct fs_caller *c, enum op_kind kind,
                                         struct lock_request *q) {
        struct request_flight *sent = NEW(struct request_flight);
        sent->request = q;
        return flight_init(&sent->flight, fs, n, c, kind, NULL);
}

static struct lock_request *request_of(struct flight *f) {
        return CONTAINER_OF(f, struct request_flight, flight)->request;
}

static void unlock_done(struct flight *f, const struct op_result *r) {
        lock_flight_recount(f);
        if (r->error < 0 && r->error != -ENOLCK)
                strays_suspect(f->fs);
        if (unlock_of(f)->gate)
                gate_pass(unlock_of(f)->gate);
}

static void other_files_answered(struct gate *g, errint_t error) {
        struct flight *f = g->ctx; /* its node's queue keeps it until it has been launched */
        CLEANUP(node_unrefp) struct node *n = node_ref(f->node);
        (void)error; /* their close tells */
        (void)pthread_mutex_lock(&n->lock);
        flight_move(f, FLIGHT_QUEUED);
        (void)pthread_mutex_unlock(&n->lock);
        node_pump(n);
}

/* Sends what was written under the lock, and holds the unlock back for it. The gate is the caller's to pass; NULL: none. */
static struct gate *flush_other_files(struct flight *f) {
        GArray *inos = guards_files(f->fs, (struct lock_id){f->op.unlock.ino, f->op.unlock.owner, f->op.unlock.flags & LOCK_WHOLE});
        if (!inos)
                return NULL;
        struct gate *g = gate_new(f->fs, NULL, other_files_answered);
        g->ctx = f;
        flight_move(f, FLIGHT_HELD);
        for (guint i = 0; i < inos->len; i++) {
                CLEANUP(node_unrefp) struct node *n = node_find(f->fs, g_array_index(inos, uint64_t, i));
                if (n)
                        (void)node_flush_behind(n, g); /* an error stays with the inode */
        }
        g_array_unref(inos);
        return g;
}

static struct flight *unlock_new(struct node *n, uint64_t owner, uint32_t flags, uint64_t start, uint64_t end) {
        static const struct fs_caller nobody;
        struct unlock_flight *unlock = NEW(struct unlock_flight);
        struct flight *f = flight_init(&unlock->lock.flight, n->fs, n, &nobody, OP_UNLOCK, NULL);
        f->op.unlock.ino = n->ino;
        f->op.unlock.owner = owner;
        f->op.unlock.flags = flags;
        f->op.unlock.start = start;
        f->op.unlock.end = end;
        f->finish = unlock_done;
        return f;
}

/* Behind everything that was written to the file before, or to others under the lock. */
static void unlock_send(struct flight *f) {
        struct gate *others = flush_other_files(f);
        (void)atomic_fetch_add(&f->fs->unlocks, 1);
        flight_go(f);
        if (others)
                gate_pass(others);
}

void locks_unlock_if(struct node *n, struct lock_id id, uint64_t start, uint64_t end, errint_t (*check)(struct flight *f)) {
        struct flight *f = unlock_new(n, id.owner, id.flock ? LOCK_WHOLE : 0, start, end);
        f->prepare = check;
        unlock_send(f);
}

void locks_withdraw(struct fs *fs, uint64_t number, void (*finish)(struct flight *f, const struct op_result *r), struct lock_request *q) {
        static const struct fs_caller nobody;
        struct flight *f = request_flight_new(fs, NULL, &nobody, OP_WITHDRAW, q);
        f->op.withdraw.number = number;
        f->finish = finish;
        flight_go(f);
}

/* --- requests --- */

static void request_ref(struct lock_request *q) {
        (void)atomic_fetch_add(&q->refs, 1);
}

static void request_unref(struct lock_request *q) {
        if (atomic_fetch_sub(&q->refs, 1) != 1)
                return;
        handle_unref(q->handle);
        free(q);
}

/* Once: whoever takes it out of the list answers. */
static bool request_take(struct lock_request *q, errint_t error) {
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        bool mine = q->link != NULL;
        if (mine) {
                *q->link = q->next;
                if (q->next)
                        q->next->link = q->link;
                q->link = NULL;
                if (error == 0)
                        grants_announce(q->fs);
        }
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
        return mine;
}

static void request_answer(struct lock_request *q, errint_t error) {
        if (!request_take(q, error))
                return;
        waiting_remove(q->fs, &q->w);
        release_reservation(q->fs, &q->op, &q->reservation);
        if (error == -EAGAIN && q->reservation.must_not_wait)
                error = fs_refuse(q->fs, q->reservation.exhausted, q->op.caller.uid);
        if (error == 0) {
                grants_locked(q->fs, &q->op, handle_fh(q->handle), q->grantees);
                handle_record_locked(q->handle);
        }
        if (error < 0 && q->may_leave_stray)
                strays_suspect(q->fs);
        reply_err(q->w.reply, error);
        request_unref(q);
}

static void request_withdrawn(struct flight *f, const struct op_result *r) {
        struct lock_request *q = request_of(f);
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        bool granted = q->granted_seq != 0 && !q->lost && !q->must_repeat;
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
        if (r->error < 0 && r->error != -ENOENT) /* it may still be granted: that is undone */
                strays_suspect(q->fs);
        request_answer(q, r->error == -ENOENT && granted ? 0 : -EINTR);
        request_unref(q);
}

static void request_withdraw_if_due(struct lock_request *q) {
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        bool due = q->link && q->interrupted && q->number != 0 && !q->in_flight && !q->withdrawing;
        uint64_t number = q->number;
        if (due)
                q->withdrawing = true;
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
        if (!due)
                return;
        request_ref(q);
        locks_withdraw(q->fs, number, request_withdrawn, q);
}

void locks_interrupted(struct waiting *w) {
        struct lock_request *q = (struct lock_request *)w;
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        q->interrupted = true;
        const bool unanswered = q->in_flight;
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
        if (unanswered && fs_is_patient(q->fs))
                request_answer(q, -EINTR);
        else if (unanswered) /* the quorum may yet be lost */
                fs_interrupt(q->fs, w->unique);
        request_withdraw_if_due(q);
        request_unref(q);
}

void locks_waiting_ref(struct waiting *w) {
        request_ref((struct lock_request *)w);
}

/* Where it was applied: before any operation that could grant it. */
static void request_applied(struct flight *f, struct state *s, const struct op_result *r) {
        struct lock_request *q = request_of(f);
        struct lock_id id = request_id(q);
        if (id.flock && grants_state(q->fs, id) == GRANT_HELD && !lock_is_held(q->fs, s, id)) /* a conversion gives the old lock up first */
                grants_unlocked(q->fs, id, 0, UINT64_MAX);
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        q->number = r->error == 0 ? r->offset : 0;
        q->granted_seq = 0;
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
}

static bool request_is_covered(const struct lock_request *q, const struct state *s, const struct lock_owner *o) {
        return locks_cover(s->locks, q->op.lock.ino, o, q->op.lock.flags, q->op.lock.start, q->op.lock.end);
}

/* What became of a request that is queued, in this state, whatever another had made of it; locks_lock held. */
static void request_look(struct lock_request *q, const struct state *s, const struct lock_owner *o) {
        bool waits = q->number == 0 || locks_waits(s->locks, o->node, o->incarnation, q->number);
        bool held = !waits && request_is_covered(q, s, o);
        q->granted_seq = held ? s->pos.seq : 0;
        q->lost = !waits && !held;
}

static void request_go(struct lock_request *q);

static void request_done(struct flight *f, const struct op_result *r) {
        struct lock_request *q = request_of(f);
        struct fs *fs = q->fs;
        struct lock_owner o = self(fs, q->op.lock.owner);
        bool queued = r->error == 0 && r->offset != 0, granted_unseen = false;
        const struct state *s = shared_state_read(fs->config.state);
        bool held = reclaim_is_pending(fs, request_id(q)) ? request_is_covered(q, s, &o) /* other ranges may be back */
                                                          : locks_held(s->locks, q->op.lock.ino, &o, q->op.lock.flags & LOCK_WHOLE);
        (void)pthread_mutex_lock(&fs->locks_lock);
        q->in_flight = false;
        const bool has_left = !q->link;
        if (queued && q->granted_seq == 0) {
                q->number = r->offset;
                request_look(q, s, &o); /* it may have been granted in a history that was taken over */
                granted_unseen = q->granted_seq != 0;
        }
        (void)pthread_mutex_unlock(&fs->locks_lock);
        shared_state_done_read(fs->config.state);
        bool again = r->error == 0
                             ? !held                                                           /* and lost since */
                             : r->error == -EAGAIN && atomic_load(&fs->unlocks) != q->unlocks; /* by this node's own, on its way out */
        if (has_left) {
                strays_suspect(fs);
        } else if (granted_unseen) { /* at an unknown position, so nothing would tell when that is stable */
                request_go(q);
        } else if (queued) {
                request_withdraw_if_due(q);
        } else if (again && q->tries < RETRIES) {
                request_go(q);
        } else {
                if (r->error == -EIO)
                        strays_suspect(fs);
                request_answer(q, r->error == -EROFS || r->error == -EIO || r->error == -ENOSPC ? -ENOLCK : r->error);
        }
        request_unref(q);
}

static void request_go(struct lock_request *q) {
        struct fs *fs = q->fs;
        struct flight *f = request_flight_new(fs, q->handle->node, NULL, OP_LOCK, q);
        f->op = q->op;
        f->op.time = fs_now(fs);
        if (grants_state(fs, request_id(q)) == GRANT_HELD) /* as in each transaction of SQLite */
                f->submit_flags = SUBMIT_PATIENT;
        f->applied_fn = request_applied;
        f->finish = request_done;
        request_ref(q);
        (void)pthread_mutex_lock(&fs->locks_lock);
        q->in_flight = true;
        q->lost = q->must_repeat = false;
        q->number = q->granted_seq = 0;
        (void)pthread_mutex_unlock(&fs->locks_lock);
        q->unlocks = atomic_load(&fs->unlocks);
        q->tries++;
        flight_go(f);
}

/* The previous daemon queued this request: it keeps its place. */
static void request_resume(struct lock_request *q, uint64_t number) {
        struct lock_owner o = self(q->fs, q->op.lock.owner);
        const struct state *s = shared_state_read(q->fs->config.state);
        (void)pthread_mutex_lock(&q->fs->locks_lock);
        q->number = number;
        request_look(q, s, &o);
        /* Until now its grant has looked like a stray, so a release may be under way. */
        if (atomic_load(&q->fs->unlocks) > 0)
                request_repeat_when_granted(q);
        q->in_flight = false;
        (void)pthread_mutex_unlock(&q->fs->locks_lock);
        shared_state_done_read(q->fs->config.state);
}

static void lock_go(struct fs *fs, const struct fs_caller *c, struct handle *h, uint64_t owner, uint32_t flags, uint64_t start,
                    uint64_t end, struct fs_reply *r) {
        struct lock_request *q = NEW(struct lock_request);
        atomic_init(&q->refs, 1);
        q->fs = fs;
        q->handle = handle_ref(h);
        q->op.kind = OP_LOCK;
        fill_caller(fs, c, &q->op.caller);
        q->op.lock.ino = h->node->ino;
        q->op.lock.owner = owner;
        q->op.lock.flags = flags;
        q->op.lock.start = start;
        q->op.lock.end = end;
        uint64_t queued = locks_take_resumed(fs, r->unique);
        errint_t error = admit(fs, &q->op, &q->reservation);
        if (error < 0) {
                if (queued != 0)
                        strays_suspect(fs);
                request_unref(q);
                r->ops->err(r, error);
                return;
        }
        if (q->reservation.must_not_wait)
                q->op.lock.flags &= ~(uint32_t)LOCK_WAIT;
        q->grantees = grantees_of(fs, c->pid, h->opener.pid);
        q->w.reply = r;
        q->w.unique = r->unique;
        q->w.is_lock = true;
        (void)pthread_mutex_lock(&fs->locks_lock);
        q->in_flight = true;
        q->next = fs->lock_requests;
        q->link = &fs->lock_requests;
        if (q->next)
                q->next->link = &q->next;
        fs->lock_requests = q;
        (void)pthread_mutex_unlock(&fs->locks_lock);
        owner_add(h, owner, flags & LOCK_WHOLE);
        request_ref(q);
        waiting_add(fs, &q->w);
        if (queued != 0)
                request_resume(q, queued);
        else
                request_go(q);
        request_unref(q);
}

/* --- unlocking --- */

static void finish_unlock(struct gate *g, errint_t error) {
        (void)error; /* of writes: close tells */
        struct fs_reply *r = gate_take_reply(g);
        reply_err(r, 0);
}

static void end_grant(struct handle *h, const struct op *op) {
        const struct lock_id id = {op->unlock.ino, op->unlock.owner, op->unlock.flags & LOCK_WHOLE};
        grants_unlocked(h->node->fs, id, op->unlock.start, op->unlock.end);
        handle_record_unlocked(h, id);
        reclaims_review(h->node->fs);
}

static errint_t end_grant_at_launch(struct flight *f) {
        end_grant(unlock_of(f)->gate->handle, &f->op);
        return 0;
}

static void unlock(struct fs *fs, const struct fs_caller *c, struct handle *h, uint64_t owner, uint32_t flags, uint64_t start, uint64_t end,
                   struct fs_reply *r) {
        const struct op op = {.kind = OP_UNLOCK,
                              .caller.uid = c->uid,
                              .unlock = {.ino = h->node->ino, .owner = owner, .flags = flags, .start = start, .end = end}};
        struct lock_reservation reservation = {0};
        const struct lock_id id = {h->node->ino, owner, flags & LOCK_WHOLE};
        /* The grant lasts until the writes under it are answered, so that the lock can come back for them. */
        g_autoptr(GArray) others = guards_files(fs, id);
        bool held = (others && reclaim_is_pending(fs, id)) || held_here(fs, id.ino, owner, id.flock);
        errint_t error = held ? admit(fs, &op, &reservation) : 0; /* it may split a range in two */
        if (error == 0 && !(held && others))
                end_grant(h, &op);
        if (error < 0 || !held) {
                r->ops->err(r, error);
                return;
        }
        struct gate *g = gate_new(fs, r, finish_unlock);
        mapping_unlocked(h->node);
        (void)node_flush(h->node); /* whoever locks it next sees what was written */
        struct flight *f = unlock_new(h->node, owner, flags, start, end);
        g->handle = others ? handle_ref(h) : NULL;
        f->prepare = others ? end_grant_at_launch : NULL;
        unlock_of(f)->gate = g;
        *reservation_of(f) = reservation;
        unlock_send(f);
}

/* --- the calls --- */

static bool can_lock(const struct handle *h, struct fs_reply *r) {
        errint_t error = h->kind != HANDLE_FILE ? -ENOLCK : atomic_load(&h->node->gone) ? -ESTALE : 0;
        if (error < 0)
                r->ops->err(r, error);
        return error == 0;
}

void fs_setlk(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t owner, const struct fs_lock_range *range,
              bool wait, struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        if (!can_lock(h, r))
                return;
        if (range->start > range->end)
                r->ops->err(r, -EINVAL);
        else if (range->type == F_UNLCK)
                unlock(fs, c, h, owner, 0, range->start, range->end, r);
        else if (mapping_check_setlk(h, owner) < 0)
                r->ops->err(r, -ENOLCK);
        else
                lock_go(fs, c, h, owner, (range->type == F_WRLCK ? LOCK_EXCLUSIVE : 0u) | (wait ? LOCK_WAIT : 0u), range->start, range->end,
                        r);
}

void fs_flock(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t owner, uint32_t type, bool wait,
              struct fs_reply *r) {
        struct handle *h = handle_of(fh);
        (void)ino;
        if (!can_lock(h, r))
                return;
        if (type == F_UNLCK)
                unlock(fs, c, h, owner, LOCK_WHOLE, 0, UINT64_MAX, r);
        else
                lock_go(fs, c, h, owner, LOCK_WHOLE | (type == F_WRLCK ? LOCK_EXCLUSIVE : 0u) | (wait ? LOCK_WAIT : 0u), 0, UINT64_MAX, r);
}

/* A process of another node has no number here: 0. */
void fs_getlk(struct fs *fs, uint64_t ino, uint64_t owner, const struct fs_lock_range *range, struct fs_reply *r) {
        struct fs_lock_range out = *range;
        struct lock_owner o = self(fs, owner);
        struct lock_info info;
        const struct state *s = shared_state_read(fs->config.state);
        bool conflict = locks_conflict(s->locks, ino, &o, range->type == F_WRLCK, range->start, range->end, &info);
        if (conflict)
                out = (struct fs_lock_range){.start = info.start,
                                             .end = MIN_OF(info.end, (uint64_t)INT64_MAX),
                                             .type = info.write ? F_WRLCK : F_RDLCK,
                                             .pid = info.owner.incarnation == o.incarnation ? (uint32_t)info.pid : 0};
        else
                out.type = F_UNLCK;
        shared_state_done_read(fs->config.state);
        if (mapping_check_lock(fs, ino) < 0)
                r->ops->err(r, -ENOLCK);
        else
                r->ops->lock(r, &out);
}

bool locks_closing(struct handle *h, uint64_t owner) {
        struct fs *fs = h->node->fs;
        if (atomic_load(&fs->n_owners) == 0)
                return false;
        const struct lock_id id = {h->node->ino, owner, false};
        g_autoptr(GArray) files = handle_writes(h) ? guards_files(fs, id) : NULL;
        bool held = held_here(fs, id.ino, owner, false);
        if (files && (held || reclaim_is_pending(fs, id))) /* the grant lasts as in unlock() */
                return true;
        bool locked_through = owner_remove(h, owner, false);
        if (locked_through || held)
                grants_unlocked(fs, id, 0, UINT64_MAX);
        if (locked_through)
                handle_record_unlocked(h, id);
        reclaims_review(fs);
        return held;
}

static errint_t disown_at_launch(struct flight *f) {
        (void)owner_remove(unlock_of(f)->gate->handle, f->op.unlock.owner, false);
        return end_grant_at_launch(f);
}

void locks_close(struct handle *h, uint64_t owner, struct gate *g) {
        struct flight *f = unlock_new(h->node, owner, 0, 0, UINT64_MAX);
        unlock_of(f)->gate = g;
        f->prepare = g->handle ? disown_at_launch : NULL;
        (void)atomic_fetch_add(&g->count, 1);
        unlock_send(f);
}

void locks_released(struct handle *h) {
        struct fs *fs = h->node->fs;
        (void)pthread_mutex_lock(&fs->handles_lock);
        struct handle_owner *owners = steal_pointer(&h->owners);
        size_t n = h->n_owners;
        h->n_owners = 0;
        (void)atomic_fetch_sub(&fs->n_owners, (unsigned)n);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (size_t i = 0; i < n; i++)
                grants_unlocked(fs, (struct lock_id){h->node->ino, owners[i].owner, owners[i].flock}, 0, UINT64_MAX);
        reclaims_review(fs);
        if (n > 0)
                (void)node_flush(h->node);
        for (size_t i = 0; i < n; i++)
                if (held_here(fs, h->node->ino, owners[i].owner, owners[i].flock))
                        unlock_send(unlock_new(h->node, owners[i].owner, owners[i].flock ? LOCK_WHOLE : 0, 0, UINT64_MAX));
        free(owners);
}

/* --- what happened elsewhere --- */

/* Readers must not go on seeing what will be refused. primary: the kernel has dropped the pages that other nodes changed meanwhile. */
static void locks_review(struct fs *fs, bool primary) {
        GPtrArray *all = node_all(fs);
        for (guint i = 0; i < all->len; i++) {
                node_flush_refused(g_ptr_array_index(all, i));
                if (primary)
                        mapping_rejoined(g_ptr_array_index(all, i));
        }
        g_ptr_array_unref(all);
}

void locks_lost(struct fs *fs) {
        atomic_store(&fs->review_due, true);
        locks_review(fs, false);
}

void locks_changed(struct fs *fs, const struct change_set *changes, uint64_t seq) {
        uint64_t incarnation = changes->n_locks > 0 && backend_of(fs)->self ? self(fs, 0).incarnation : 0;
        bool lost = false;
        for (size_t i = 0; i < changes->n_locks; i++) {
                const struct lock_event *ev = &changes->locks[i];
                if (ev->incarnation != incarnation)
                        continue;
                if (ev->number == 0) {
                        const struct lock_id id = {ev->ino, ev->owner, ev->flock};
                        const bool pending = reclaim_begin(fs, id);
                        const struct state *s = shared_state_read(fs->config.state);
                        if (!pending)
                                grants_lost(fs, s->tree, id);
                        if (ev->ino != 0)
                                lock_budget_recount(fs->lock_budget, s, ev->ino, ev->owner, ev->flock);
                        shared_state_done_read(fs->config.state);
                        lost = true;
                }
                if (ev->ino == 0)
                        continue;
                (void)pthread_mutex_lock(&fs->locks_lock);
                for (struct lock_request *q = fs->lock_requests; q; q = q->next) {
                        bool of_it = ev->number != 0 ? q->number == ev->number
                                                     : q->granted_seq != 0 && q->op.lock.ino == ev->ino && q->op.lock.owner == ev->owner;
                        if (of_it && ev->kind == LOCK_GRANTED)
                                q->granted_seq = seq;
                        else if (of_it)
                                q->lost = true;
                }
                (void)pthread_mutex_unlock(&fs->locks_lock);
        }
        if (lost)
                locks_lost(fs);
}

/* One that can be answered, or has to be sent again, by seq; a reference. */
static struct lock_request *next_settled(struct fs *fs, uint64_t seq) {
        (void)pthread_mutex_lock(&fs->locks_lock);
        struct lock_request *q = fs->lock_requests;
        while (q && (q->in_flight || q->withdrawing || (!q->lost && (q->granted_seq == 0 || q->granted_seq > seq))))
                q = q->next;
        if (q)
                request_ref(q);
        (void)pthread_mutex_unlock(&fs->locks_lock);
        return q;
}

void fs_locks_stable(struct fs *fs, uint64_t seq) {
        struct lock_request *q;
        admission_primary(fs);
        reclaims_primary(fs); /* before those who wait for the same locks */
        if (atomic_exchange(&fs->review_due, false))
                locks_review(fs, true);
        while ((q = next_settled(fs, seq))) {
                if (!q->lost && !q->must_repeat)
                        request_answer(q, 0);
                else if (q->interrupted)
                        request_answer(q, -EINTR);
                else
                        request_go(q); /* the place in the line is gone, the wish is not */
                request_unref(q);
        }
        strays_release(fs);
}

void locks_replaced(struct fs *fs, const struct state *old) {
        const struct state *s = &fs->config.state->state;
        atomic_store(&fs->review_due, true);
        if (!backend_of(fs)->self)
                return;
        lock_budget_recount_all(fs->lock_budget, s);
        reclaims_lose_track(fs, s->tree);
        struct lock_owner o = self(fs, 0);
        g_autoptr(GArray) downgrading = g_array_new(FALSE, FALSE, sizeof(struct lock_id));
        (void)pthread_mutex_lock(&fs->locks_lock);
        for (struct lock_request *q = fs->lock_requests; q; q = q->next) {
                const struct lock_id id = request_id(q);
                o.owner = id.owner;
                if (!(q->op.lock.flags & LOCK_EXCLUSIVE) && request_is_covered(q, s, &o))
                        (void)g_array_append_vals(downgrading, &id, 1);
                if (q->in_flight)
                        q->granted_seq = 0; /* of another history: request_done looks at this one */
                else if (q->number != 0)
                        request_look(q, s, &o);
        }
        (void)pthread_mutex_unlock(&fs->locks_lock);
        grants_replaced(fs, s, old, downgrading);
        strays_replaced(fs, s);
}

static void fail_requests(struct fs *fs, bool in_flight_too, errint_t error) {
        for (;;) {
                (void)pthread_mutex_lock(&fs->locks_lock);
                struct lock_request *q = fs->lock_requests;
                while (q && q->in_flight && !in_flight_too)
                        q = q->next;
                if (q)
                        request_ref(q);
                (void)pthread_mutex_unlock(&fs->locks_lock);
                if (!q)
                        return;
                request_answer(q, error);
                request_unref(q);
        }
}

void locks_shutdown(struct fs *fs) {
        fail_requests(fs, true, -EINTR);
}

void fs_locks_stalled(struct fs *fs) {
        fail_requests(fs, false, -ENOLCK);
        if (!fs->config.posix_locks_local)
                strays_suspect(fs);
}
