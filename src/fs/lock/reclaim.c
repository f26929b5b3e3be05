/* reclaim.c: see reclaim.h. */
#include "reclaim.h"

#include "base/hold.h"
#include "base/log.h"
#include "core/mapping_claim.h"
#include "lock_request.h"
#include "strays.h"
#include "write/flight.h"

#define ATTEMPTS_MAX 16u
#define ASK_AGAIN_MS 1000u

/* One lock operation for each range. */
struct reclaim_attempt {
        struct fs *fs;
        struct lock_id id;
        GArray *ranges;
        struct fence *fence;
        _Atomic unsigned unanswered; /* and one for the sender */
        _Atomic bool refused;        /* the table has said no */
        _Atomic bool failed;         /* for any reason */
};

struct pending_lock {
        struct lock_id id;
        struct reclaim_attempt *attempt; /* NULL: none is under way */
        unsigned n_attempts;
};

struct reclaims {
        GHashTable *pending; /* struct pending_lock, a set by id */
        _Atomic unsigned count;
        _Atomic bool lost_track;
        unsigned attempts; /* under way; the end of each resumes: */
        GQueue held_back;  /* struct flight, a reference each */
};

struct reclaims *reclaims_new(void) {
        struct reclaims *t = NEW(struct reclaims);

        t->pending = g_hash_table_new_full(lock_id_hash, lock_ids_equal, free, NULL);
        return t;
}

void reclaims_free(struct reclaims *t) {
        PRE(t->attempts == 0 && g_queue_is_empty(&t->held_back));
        g_hash_table_destroy(t->pending);
        free(t);
}

/* --- the set */

static bool any_pending(struct fs *fs) {
        return atomic_load(&fs->reclaims->count) > 0;
}

static struct pending_lock *find(struct fs *fs, struct lock_id id) {
        return g_hash_table_lookup(fs->reclaims->pending, &id);
}

bool reclaims_have(struct fs *fs, struct lock_id id) {
        return any_pending(fs) && find(fs, id);
}

bool reclaim_is_pending(struct fs *fs, struct lock_id id) {
        if (!any_pending(fs))
                return false;
        HOLD(&fs->handles_lock);
        return reclaims_have(fs, id);
}

/* The struct lock_id of those on one inode, or with 0, of all. */
static GArray *list(struct fs *fs, uint64_t ino) {
        GArray *ids = g_array_new(FALSE, FALSE, sizeof(struct lock_id));
        GHashTableIter iter;
        gpointer key = NULL;

        HOLD(&fs->handles_lock);
        g_hash_table_iter_init(&iter, fs->reclaims->pending);
        while (g_hash_table_iter_next(&iter, &key, NULL))
                if (ino == 0 || ((const struct pending_lock *)key)->id.ino == ino)
                        (void)g_array_append_vals(ids, key, 1);
        return ids;
}

/* handles_lock is held. */
static void remove_pending(struct fs *fs, struct lock_id id) {
        if (g_hash_table_remove(fs->reclaims->pending, &id))
                (void)atomic_fetch_sub(&fs->reclaims->count, 1);
        guards_suspend(fs, id);
}

static bool is_claim(struct lock_id id) {
        return id.owner == MAPPING_OWNER;
}

/* What the holder believes to have: struct range. NULL if it must not get that back. */
static GArray *wanted_ranges(struct fs *fs, struct lock_id id) {
        return is_claim(id) ? mapping_reclaimable(fs, id.ino) : grants_reclaimable(fs, id);
}

bool reclaim_begin(struct fs *fs, struct lock_id id) {
        if (id.ino == 0 || atomic_load(&fs->reclaims->lost_track))
                return false;
        g_autoptr(GArray) ranges = wanted_ranges(fs, id);
        HOLD(&fs->handles_lock);
        if (find(fs, id)) /* the table has an entry for each range */
                return true;
        if (!ranges)
                return false;
        struct pending_lock *p = NEW(struct pending_lock);
        p->id = id;
        (void)g_hash_table_add(fs->reclaims->pending, p);
        (void)atomic_fetch_add(&fs->reclaims->count, 1);
        guards_suspend(fs, id);
        return true;
}

static void resume_held_back(struct fs *fs) {
        (void)pthread_mutex_lock(&fs->handles_lock);
        GQueue all = fs->reclaims->held_back;
        g_queue_init(&fs->reclaims->held_back);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        for (struct flight *f; (f = g_queue_pop_head(&all));)
                flight_resume(f);
}

/* --- giving up */

/* The holder is fenced before the lock stops being pending. The state's lock is held. */
static void drop(struct fs *fs, const struct tree *t, struct lock_id id) {
        if (is_claim(id))
                mapping_forfeit(fs, id.ino);
        grants_lost(fs, t, id);
        HOLD(&fs->handles_lock);
        const struct pending_lock *p = find(fs, id);
        if (p && p->attempt)
                fence_close(p->attempt->fence);
        guards_lost(fs, id);
        remove_pending(fs, id);
}

static void give_up(struct fs *fs, struct lock_id id) {
        drop(fs, shared_state_read(fs->config.state)->tree, id);
        shared_state_done_read(fs->config.state);
}

typedef bool (*verdict_fn)(struct fs *fs, struct lock_id id, const struct change_set *changes);

static void give_up_if(struct fs *fs, uint64_t ino, verdict_fn must,
                       const struct change_set *changes) {
        g_autoptr(GArray) ids = list(fs, ino);
        bool any = false;

        for (guint i = 0; i < ids->len; i++) {
                const struct lock_id id = g_array_index(ids, struct lock_id, i);
                if (!must(fs, id, changes))
                        continue;
                give_up(fs, id);
                any = true;
        }
        if (!any)
                return;
        locks_lost(fs);
        resume_held_back(fs); /* the next holder must not read writes that will be refused */
}

static uint32_t flags_of(struct lock_id id, struct range r) {
        return (id.flock ? LOCK_WHOLE : 0u) | (r.exclusive ? LOCK_EXCLUSIVE : 0u);
}

/* Whether the table's answer for any of the ranges is `answer`. The state's lock is held. */
static bool any_range(struct fs *fs, const struct state *s, struct lock_id id, const GArray *ranges,
                      typeof(locks_cover) *question, bool answer) {
        const struct lock_owner o = self(fs, id.owner);

        for (guint i = 0; i < ranges->len; i++) {
                const struct range r = g_array_index(ranges, struct range, i);
                if (question(s->locks, id.ino, &o, flags_of(id, r), r.start, r.end) == answer)
                        return true;
        }
        return false;
}

static bool is_useless(struct fs *fs, struct lock_id id, const struct change_set *changes) {
        g_autoptr(GArray) ranges = wanted_ranges(fs, id);

        (void)changes;
        return !ranges;
}

static bool is_taken(struct fs *fs, struct lock_id id, const struct change_set *changes) {
        g_autoptr(GArray) ranges = wanted_ranges(fs, id);

        (void)changes;
        if (!ranges || (is_claim(id) && mapping_has_foreign_locker(fs, id.ino)))
                return true;
        const struct state *s = shared_state_read(fs->config.state);
        const bool taken = any_range(fs, s, id, ranges, locks_oppose, true);
        shared_state_done_read(fs->config.state);
        return taken;
}

/* By another node's operation. */
static bool is_outdated(struct fs *fs, struct lock_id id, const struct change_set *changes) {
        if (!is_claim(id))
                return is_useless(fs, id, changes);
        for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
                if (c->ino == id.ino && (c->kind == CHANGE_CONTENT || change_takes_name(c)))
                        return true;
        return false;
}

void reclaims_changed(struct fs *fs, const struct change_set *changes) {
        const bool foreign = changes->n > 0 && (grants_any(fs) || any_pending(fs)) &&
                             backend_of(fs)->self && changes->origin != self(fs, 0).node;

        if (foreign)
                grants_follow_names(fs, changes);
        if (!any_pending(fs))
                return;
        if (foreign)
                give_up_if(fs, 0, is_outdated, changes);
        if (changes->locked != 0)
                give_up_if(fs, changes->locked, is_taken, changes);
        for (size_t i = 0; i < changes->n_locks; i++)
                if (changes->locks[i].kind == LOCK_GRANTED && changes->locks[i].ino != 0)
                        give_up_if(fs, changes->locks[i].ino, is_taken, changes);
}

void reclaims_review(struct fs *fs) {
        if (any_pending(fs))
                give_up_if(fs, 0, is_useless, NULL);
}

void reclaims_lose_track(struct fs *fs, const struct tree *t) {
        g_autoptr(GArray) ids = list(fs, 0);

        atomic_store(&fs->reclaims->lost_track, true);
        for (guint i = 0; i < ids->len; i++)
                drop(fs, t, g_array_index(ids, struct lock_id, i));
}

/* --- flights that wait */

/* The owner's own requests wait too, so that an attempt cannot undo them. handles_lock is held. */
static bool needs_pending(const struct flight *f) {
        const struct op *op = &f->op;

        if (guard_is_suspended(f->guard))
                return true;
        return op->kind == OP_LOCK && f->node &&
               find(f->fs,
                    (struct lock_id){op->lock.ino, op->lock.owner, op->lock.flags & LOCK_WHOLE});
}

bool reclaims_hold_back(struct flight *f) {
        struct fs *fs = f->fs;

        if (!any_pending(fs) || fs_writable(fs) < 0)
                return false;
        (void)pthread_mutex_lock(&fs->handles_lock);
        const bool waits = needs_pending(f);
        if (waits)
                g_queue_push_tail(&fs->reclaims->held_back, flight_ref(f));
        (void)pthread_mutex_unlock(&fs->handles_lock);
        if (waits)
                reclaims_ask(fs);
        return waits;
}

/* --- the end of an attempt */

enum outcome {
        OUTCOME_BACK,
        OUTCOME_AGAIN,
        OUTCOME_REFUSED,
        OUTCOME_OBSOLETE, /* the lock was given up meanwhile */
};

static bool ranges_equal(const GArray *a, const GArray *b) {
        for (guint i = 0; i < a->len && a->len == b->len; i++) {
                const struct range x = g_array_index(a, struct range, i);
                const struct range y = g_array_index(b, struct range, i);
                if (x.start != y.start || x.end != y.end || x.exclusive != y.exclusive)
                        return false;
        }
        return a->len == b->len;
}

/* The attempt may have been applied after the grant of such a request, and have weakened it. */
static void repeat_queued_requests(struct fs *fs, struct lock_id id) {
        HOLD(&fs->locks_lock);
        for (struct lock_request *q = fs->lock_requests; q; q = q->next)
                if (q->number != 0 && lock_id_equal(request_id(q), id))
                        request_repeat_when_granted(q);
}

/* A record lock must not cover shared memory that this node has lost. */
static bool is_usable(struct fs *fs, struct lock_id id) {
        return id.flock || is_claim(id) || mapping_check_lock(fs, id.ino) == 0;
}

static enum outcome decide(const struct reclaim_attempt *a) {
        struct fs *fs = a->fs;

        repeat_queued_requests(fs, a->id);
        const bool announced = grants_any_announced(fs); /* before their ranges are read */
        g_autoptr(GArray) ranges = is_usable(fs, a->id) ? wanted_ranges(fs, a->id) : NULL;
        const struct state *s = shared_state_read(fs->config.state);
        const bool complete = ranges && !a->failed && !announced &&
                              ranges_equal(ranges, a->ranges) &&
                              !any_range(fs, s, a->id, ranges, locks_cover, false);
        enum outcome outcome = OUTCOME_OBSOLETE;

        (void)pthread_mutex_lock(&fs->handles_lock);
        struct pending_lock *p = find(fs, a->id);
        if (p && p->attempt == a) {
                if (!ranges || a->refused || guards_lose_write(fs, a->id))
                        outcome = OUTCOME_REFUSED;
                else if (complete)
                        outcome = OUTCOME_BACK;
                else
                        outcome = p->n_attempts < ATTEMPTS_MAX ? OUTCOME_AGAIN : OUTCOME_REFUSED;
        }
        if (outcome == OUTCOME_AGAIN)
                p->attempt = NULL;
        if (outcome == OUTCOME_BACK)
                remove_pending(fs, a->id);
        (void)pthread_mutex_unlock(&fs->handles_lock);
        shared_state_done_read(fs->config.state);
        return outcome;
}

static void log_return(struct fs *fs, uint64_t ino) {
        char name[FS_LOG_NAME];

        (void)fs_log_name(shared_state_read(fs->config.state)->tree, ino, name);
        shared_state_done_read(fs->config.state);
        log_info("a lock on %s was taken again: nobody else had it while this node was not in the "
                 "cluster",
                 name);
}

static void attempt_unref(struct reclaim_attempt *a) {
        struct fs *fs = a->fs;

        if (atomic_fetch_sub(&a->unanswered, 1) != 1)
                return;
        const enum outcome outcome = decide(a);
        if (outcome == OUTCOME_REFUSED) {
                give_up(fs, a->id);
                locks_lost(fs);
        }
        if (outcome != OUTCOME_BACK) { /* the table may have what the holder cannot use */
                grants_disown(fs, a->id);
                strays_suspect(fs);
        } else if (!is_claim(a->id)) {
                log_return(fs, a->id.ino);
        }
        (void)pthread_mutex_lock(&fs->handles_lock);
        fs->reclaims->attempts--;
        (void)pthread_mutex_unlock(&fs->handles_lock);
        g_array_unref(a->ranges);
        fence_unref(a->fence);
        free(a);
        if (outcome == OUTCOME_AGAIN)
                reclaims_ask(fs);
        resume_held_back(fs);
}

/* --- attempts */

/* Asks for one range. */
struct reclaim_flight {
        struct lock_flight lock;
        struct reclaim_attempt *attempt;
};

static void answered(struct flight *f, const struct op_result *r) {
        struct reclaim_attempt *a = CONTAINER_OF(f, struct reclaim_flight, lock.flight)->attempt;

        lock_flight_recount(f);
        if (r->error < 0)
                a->failed = true;
        if (r->error == -EAGAIN)
                a->refused = true;
        attempt_unref(a);
}

/* The user and process that the lock counts for: those of an open file that it belongs to. */
static bool find_caller(struct fs *fs, struct lock_id id, struct fs_caller *ret) {
        HOLD(&fs->handles_lock);
        for (const struct handle *h = fs->handles; h; h = h->next) {
                if (h->node->ino != id.ino || (is_claim(id) ? h->mapping != MAPPING_MODE_CLAIMED
                                                            : !owner_find(h, id.owner, id.flock)))
                        continue;
                *ret = h->opener;
                ret->pid = grants_process(fs, id);
                return true;
        }
        return false;
}

static void send_range(struct reclaim_attempt *a, const struct fs_caller *caller, struct range r) {
        struct reclaim_flight *reclaim = NEW(struct reclaim_flight);
        struct flight *f = flight_init(&reclaim->lock.flight, a->fs, NULL, caller, OP_LOCK, NULL);

        f->op.lock.ino = a->id.ino;
        f->op.lock.owner = a->id.owner;
        f->op.lock.flags = flags_of(a->id, r);
        f->op.lock.start = r.start;
        f->op.lock.end = r.end;
        f->fence = fence_ref(a->fence);
        reclaim->attempt = a;
        f->prepare = lock_flight_charge;
        f->finish = answered;
        (void)atomic_fetch_add(&a->unanswered, 1);
        flight_go(f);
}

/* NULL if one is under way, or the lock is no longer pending. */
static struct reclaim_attempt *attempt_new(struct fs *fs, struct lock_id id) {
        HOLD(&fs->handles_lock);
        struct pending_lock *p = find(fs, id);
        if (!p || p->attempt)
                return NULL;
        p->attempt = NEW(struct reclaim_attempt);
        *p->attempt =
                (struct reclaim_attempt){.fs = fs, .id = id, .fence = fence_new(), .unanswered = 1};
        p->n_attempts++;
        fs->reclaims->attempts++;
        return p->attempt;
}

static void ask(struct fs *fs, struct lock_id id) {
        struct reclaim_attempt *a = attempt_new(fs, id);
        struct fs_caller caller;

        if (!a)
                return;
        if (is_usable(fs, id) && find_caller(fs, id, &caller))
                a->ranges = wanted_ranges(fs, id);
        if (!a->ranges) {
                a->ranges = g_array_new(FALSE, FALSE, sizeof(struct range));
                a->refused = true;
        }
        for (guint i = 0; i < a->ranges->len; i++)
                send_range(a, &caller, g_array_index(a->ranges, struct range, i));
        attempt_unref(a);
}

static void ask_all(struct fs *fs) {
        g_autoptr(GArray) ids = list(fs, 0);

        for (guint i = 0; i < ids->len; i++)
                ask(fs, g_array_index(ids, struct lock_id, i));
}

void reclaims_ask(struct fs *fs) {
        const struct fs_backend *b = backend_of(fs);

        if (any_pending(fs) && fs_writable(fs) < 0)
                b->arm(b->ctx, b->monotonic_ms(b->ctx) + ASK_AGAIN_MS);
        else if (any_pending(fs))
                ask_all(fs);
        (void)pthread_mutex_lock(&fs->handles_lock);
        const bool idle = fs->reclaims->attempts == 0;
        (void)pthread_mutex_unlock(&fs->handles_lock);
        if (idle)
                resume_held_back(fs);
}

/* The backend takes operations now, although it may not yet call itself writable. */
void reclaims_primary(struct fs *fs) {
        atomic_store(&fs->reclaims->lost_track, false);
        if (any_pending(fs) && !atomic_load(&fs->paused))
                ask_all(fs);
}
