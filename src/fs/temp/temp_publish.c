/* temp_publish.c: the operation that brings a temporary file into the tree, and when it is sent. */
#include "temp_table.h"

#include "base/log.h"
#include "write/flight.h"

/* --- the operation */

struct temp_flight {
        struct flight flight;
        struct temp *temp; /* it is busy until the answer */
};

static struct temp *temp_of(const struct flight *f) {
        return CONTAINER_OF(f, const struct temp_flight, flight)->temp;
}

static errint_t prepare(struct flight *f) {
        const errint_t r = f->outcome.failed < 0 ? f->outcome.failed : adopt_prepare(f);

        if (!atomic_load(&f->node->temp.has_attributes))
                f->op.adopt.attr.ctime = (struct timestamp){}; /* see ADOPT_PUBLISH */
        return r;
}

static void applied(struct flight *f, struct state *s, const struct op_result *r) {
        atomic_store(&f->node->temp.in_doubt, false); /* no earlier operation comes after it */
        if (r->error == 0 && !atomic_load(&f->node->gone))
                temp_entered_tree(temp_of(f), s->tree);
}

/* Trying again does not help until a limit is raised or something is removed. */
static bool is_refusal(errint_t error) {
        return error == -EDQUOT || error == -ENOSPC || error == -EFBIG || error == -EEXIST ||
               error == -EXDEV;
}

struct temp_outcome {
        GSList *waiters;
        errint_t error; /* for them */
        bool stays, set_aside, newly_refused;
        struct temp copy; /* for the log */
};

static struct temp_outcome conclude(struct flight *f, struct state *s, errint_t error,
                                    uint64_t now_ms) {
        struct temp *e = temp_of(f);
        struct temp_outcome o = {0};

        if (e->state == TEMP_LOCAL && (error == 0 || !tree_is_orphan(s->tree, f->node->ino)))
                temp_entered_tree(e, s->tree);
        bool local = e->state == TEMP_LOCAL && temp_dir_exists(s->tree, e->key.dir);
        if (local && error == -EIO)
                atomic_store(&f->node->temp.in_doubt, true);
        e->busy = false;
        o.waiters = steal_pointer(&e->waiters);
        o.error = local || error == -EIO || error == -ESTALE ? error : 0;
        o.set_aside = e->state == TEMP_ASIDE;
        if (local) {
                o.newly_refused = is_refusal(error) && error != e->failure;
                e->failure = error;
                e->not_before_ms = now_ms + ((uint64_t)TEMP_RETRY_MS << e->refusals);
                e->refusals =
                        is_refusal(error) ? MIN_OF(e->refusals + 1, TEMP_BACKOFF_DOUBLINGS) : 0;
        }
        if (o.set_aside)
                e->not_before_ms = now_ms + TEMP_ASIDE_MS;
        if (o.set_aside || o.newly_refused)
                o.copy = *e;
        o.stays = temp_review(f->fs, s->tree, e) != NULL;
        return o;
}

static void report(struct fs *fs, const struct temp_outcome *o, uint64_t ino) {
        char path[512];

        if (!o->set_aside && !o->newly_refused)
                return;
        temp_path(fs, &o->copy, path, sizeof(path));
        if (o->set_aside)
                log_notice("another node has created %s too: this node's file was published with "
                           "the suffix .conflict-%llu",
                           path, (unsigned long long)ino);
        else
                log_warning(
                        "the temporary file %s cannot be published: %s; it exists only in this node's memory until there is space "
                        "for it",
                        path, strerror(-o->error));
}

/* The kernel did not ask for these changes of times. */
static void invalidate(const struct flight *f) {
        const struct fs_backend *b = backend_of(f->fs);

        b->invalidate_inode(b->ctx, f->op.adopt.parent);
        b->invalidate_inode(b->ctx, f->op.adopt.ino);
}

static void finish(struct flight *f, const struct op_result *r) {
        struct fs *fs = f->fs;
        uint64_t now_ms = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx);
        struct state *s = temp_lock(fs);

        if (f->op.adopt.reserve > 0)
                fs->temps->reserving = false;
        if (f->op.adopt.reserve > 0 && r->error == 0)
                temp_add_numbers(fs, s, r->offset, f->op.adopt.reserve);
        struct temp_outcome o = conclude(f, s, r->error, now_ms);
        temp_unlock(fs);
        report(fs, &o, f->node->ino);
        if (r->error == 0 || r->error == -EIO)
                invalidate(f);
        if (o.stays)
                temp_wake(fs);
        for (GSList *l = o.waiters; l; l = l->next) {
                gate_fail(l->data, o.error);
                gate_pass(l->data);
        }
        g_slist_free(o.waiters);
}

/* The entry is idle and local. `sends_writes`: what is gathered goes with it. */
static void adopt(struct fs *fs, struct state *s, struct temp *e, struct timestamp now,
                  bool sends_writes) {
        CLEANUP(blob_unrefp) struct blob *base = NULL;
        struct node *n = e->node;
        struct temp_flight *publication = NEW(struct temp_flight);
        struct flight *f = flight_init(&publication->flight, fs, n, NULL, OP_ADOPT, NULL);

        PRE(!e->busy && e->state == TEMP_LOCAL);
        e->busy = true;
        publication->temp = e;
        f->submit_flags = SUBMIT_PATIENT; /* as all accepted writes are */
        f->prepare = prepare;
        f->applied_fn = applied;
        f->finish = finish;
        f->op.caller = e->caller;
        f->op.time = now;
        f->op.adopt.ino = n->ino;
        f->op.adopt.how = ADOPT_PUBLISH;
        f->op.adopt.parent = e->key.dir;
        f->op.adopt.name = flight_own_name(f, e->text);
        if (temp_wants_numbers(fs, s)) {
                fs->temps->reserving = true;
                f->op.adopt.reserve = TEMP_NUMBERS;
        }
        (void)tree_content(s->tree, n->ino, &base); /* it is pinned */
        (void)pthread_mutex_lock(&n->lock);
        if (sends_writes)
                f->outcome.failed = gather_detach(n, base);
        flight_queue(n, f);
        (void)pthread_mutex_unlock(&n->lock);
        fs->temps->to_pump = g_slist_prepend(fs->temps->to_pump, node_ref(n));
}

/* --- publishing */

void temp_settle(struct fs *fs, struct state *s, struct temp *e, struct gate *g,
                 struct timestamp now) {
        if (!e->busy && e->state == TEMP_LOCAL)
                adopt(fs, s, e, now, true);
        if (!e->busy || !g)
                return;
        (void)atomic_fetch_add(&g->count, 1);
        e->waiters = g_slist_append(e->waiters, g);
}

bool temp_publish(struct fs *fs, uint64_t ino, struct gate *g) {
        if (!temp_any(fs))
                return false;
        struct timestamp now = fs_now(fs);
        struct state *s = temp_lock(fs);
        struct temp *e = temp_review(fs, s->tree, temp_by_ino(fs, ino));
        if (e)
                temp_settle(fs, s, e, g, now);
        temp_unlock(fs);
        return e != NULL;
}

/* A file that is over its owner's quota must not fail everybody's barriers for ever. */
void temp_publish_all(struct fs *fs, struct gate *g) {
        if (!temp_any(fs))
                return;
        struct timestamp now = fs_now(fs);
        struct state *s = temp_lock(fs);
        for (GList *l = fs->temps->all.head, *next; l; l = next) {
                next = l->next;
                struct temp *e = temp_review(fs, s->tree, l->data);
                if (e && (g || e->failure == 0))
                        temp_settle(fs, s, e, is_refusal(e->failure) ? NULL : g, now);
        }
        temp_unlock(fs);
}

/* --- the timer */

uint64_t temp_due_ms(struct fs *fs, const struct temp *e) {
        uint64_t age_ms = TEMP_ASIDE_MS;

        if (e->state == TEMP_LOCAL)
                age_ms = e->listed ? atomic_load(&fs->gather_ms) : TEMP_BRIEF_MS;
        return MAX_OF(e->created_ms + age_ms, e->not_before_ms);
}

static bool is_open(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        bool open = n->open > 1;
        (void)pthread_mutex_unlock(&n->lock);
        return open;
}

void temp_tick(struct fs *fs, uint64_t now_ms) {
        uint64_t next_ms = UINT64_MAX;

        if (!temp_any(fs))
                return;
        bool writable = fs_writable(fs) == 0;
        struct timestamp now = fs_now(fs);
        struct state *s = temp_lock(fs);
        for (GList *l = fs->temps->all.head, *next; l; l = next) {
                next = l->next;
                struct temp *e = temp_review(fs, s->tree, l->data);
                if (!e || e->busy)
                        continue;
                if (temp_due_ms(fs, e) > now_ms) {
                        next_ms = MIN_OF(next_ms, temp_due_ms(fs, e));
                } else if (e->state == TEMP_LOCAL && writable) {
                        adopt(fs, s, e, now, false);
                } else if (e->state == TEMP_ASIDE && !is_open(e->node)) {
                        temp_drop(fs, s->tree, e);
                } else {
                        e->not_before_ms =
                                now_ms + (e->state == TEMP_LOCAL ? TEMP_RETRY_MS : TEMP_ASIDE_MS);
                        next_ms = MIN_OF(next_ms, e->not_before_ms);
                }
        }
        temp_unlock(fs);
        if (next_ms != UINT64_MAX)
                backend_of(fs)->arm(backend_of(fs)->ctx, next_ms);
}

void temp_wake(struct fs *fs) {
        const struct fs_backend *b = backend_of(fs);

        if (temp_any(fs))
                b->arm(b->ctx, b->monotonic_ms(b->ctx));
}
