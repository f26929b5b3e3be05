/* temp_publish.c: the operation that brings a temporary file into the tree, and when it is sent
 * without a rename. */
#include "temp_table.h"

#include "base/log.h"
#include "write/flight.h"

/* --- the operation */

struct temp_flight {
        struct naming_flight naming;
        struct temp *temp; /* it is busy until the answer */
};

static struct temp *temp_of(const struct flight *f) {
        return CONTAINER_OF(f, const struct temp_flight, naming.flight)->temp;
}

static errint_t prepare(struct flight *f) {
        return f->outcome.failed < 0 ? f->outcome.failed : adopt_prepare(f);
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
                                    struct timestamp now, uint64_t now_ms) {
        struct temp *e = temp_of(f);
        bool publishes = f->op.adopt.how == ADOPT_PUBLISH;
        struct temp_outcome o = {0};

        if (e->state == TEMP_LOCAL && (error == 0 || !tree_is_orphan(s->tree, f->node->ino)))
                temp_entered_tree(e, s->tree);
        bool local = e->state == TEMP_LOCAL && temp_dir_exists(s->tree, e->key.dir);
        if (local && error == -EIO)
                atomic_store(&f->node->temp.in_doubt, true);
        e->busy = false;
        if (local && !publishes && e->waiters) { /* one of them may be an fsync */
                temp_settle(f->fs, s, e, NULL, now);
                return o;
        }
        o.waiters = steal_pointer(&e->waiters);
        o.error = local || error == -EIO || error == -ESTALE ? error : 0;
        o.set_aside = e->state == TEMP_ASIDE;
        if (local && publishes) {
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

        if (f->op.adopt.how == ADOPT_LINK)
                b->invalidate_inode(b->ctx, f->op.adopt.from_parent);
        if (f->op.adopt.how != ADOPT_PUBLISH)
                return;
        b->invalidate_inode(b->ctx, f->op.adopt.parent);
        b->invalidate_inode(b->ctx, f->op.adopt.ino);
}

static void finish(struct flight *f, const struct op_result *r) {
        struct fs *fs = f->fs;
        struct timestamp now = fs_now(fs);
        uint64_t now_ms = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx);
        struct state *s = temp_lock(fs);

        if (f->op.adopt.reserve > 0)
                fs->temps->reserving = false;
        if (f->op.adopt.reserve > 0 && r->error == 0)
                temp_add_numbers(fs, s, r->offset, f->op.adopt.reserve);
        struct temp_outcome o = conclude(f, s, r->error, now, now_ms);
        temp_unlock(fs);
        report(fs, &o, f->node->ino);
        if (r->error == 0 || r->error == -EIO)
                invalidate(f);
        if (o.stays)
                temp_wake(fs);
        if (r->error == 0 && f->op.adopt.how == ADOPT_LINK)
                reply_entry(fs, r->ino, f->w.reply);
        else
                reply_err(f->w.reply, r->error);
        for (GSList *l = o.waiters; l; l = l->next) {
                gate_fail(l->data, o.error);
                gate_pass(l->data);
        }
        g_slist_free(o.waiters);
}

static struct op_name own_name(struct flight *f, struct op_name name) {
        return (struct op_name){flight_own(f, name.text, name.len), name.len};
}

void temp_adopt(struct fs *fs, struct state *s, struct temp *e, const struct temp_target *to) {
        CLEANUP(blob_unrefp) struct blob *base = NULL;
        struct node *n = e->node;
        struct temp_flight *adopt = NEW(struct temp_flight);
        struct flight *f = naming_flight_init(&adopt->naming, fs, n, NULL, OP_ADOPT, to->reply);

        PRE(!e->busy && e->state == TEMP_LOCAL);
        e->busy = true;
        adopt->temp = e;
        f->guard = to->guard;
        f->use = to->use;
        if (f->use)
                f->fence = guard_fence_ref(f->guard);
        adopt->naming.inos[0] = to->how == ADOPT_PUBLISH ? 0 : n->ino;
        f->prepare = prepare;
        f->applied_fn = applied;
        f->finish = finish;
        f->op.caller = to->caller;
        f->op.time = to->time;
        f->op.adopt.ino = n->ino;
        f->op.adopt.how = to->how;
        f->op.adopt.parent = to->dir;
        f->op.adopt.name = own_name(f, to->name);
        if (adopt_has_source(to->how)) {
                f->op.adopt.from_parent = e->key.dir;
                f->op.adopt.from = own_name(f, e->key.name);
        }
        if (temp_wants_numbers(fs, s)) {
                fs->temps->reserving = true;
                f->op.adopt.reserve = TEMP_NUMBERS;
        }
        (void)tree_content(s->tree, n->ino, &base); /* it is pinned */
        (void)pthread_mutex_lock(&n->lock);
        f->outcome.failed = gather_detach(n, base);
        flight_queue(n, f);
        (void)pthread_mutex_unlock(&n->lock);
        fs->temps->to_pump = g_slist_prepend(fs->temps->to_pump, node_ref(n));
}

/* --- publishing */

void temp_settle(struct fs *fs, struct state *s, struct temp *e, struct gate *g,
                 struct timestamp now) {
        if (!e->busy && e->state == TEMP_LOCAL)
                temp_adopt(fs, s, e,
                           &(struct temp_target){.how = ADOPT_PUBLISH,
                                                 .dir = e->key.dir,
                                                 .name = e->key.name,
                                                 .caller = e->caller,
                                                 .time = now});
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

static uint64_t due_ms(struct fs *fs, const struct temp *e) {
        uint64_t age_ms = e->state == TEMP_LOCAL ? atomic_load(&fs->gather_ms) : TEMP_ASIDE_MS;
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
                if (due_ms(fs, e) > now_ms) {
                        next_ms = MIN_OF(next_ms, due_ms(fs, e));
                } else if (e->state == TEMP_LOCAL && writable) {
                        temp_settle(fs, s, e, NULL, now);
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
