/* notify_plan.c: decides which names and pages are stale, and queues their tasks. */
#include "hold.h"
#include "notify_internal.h"

struct notify_plan {
        struct notify *n;
        struct batch *batch;
        const struct change *change;
        enum name_job job;
        uint64_t ino;  /* collect only names of this inode; 0: all */
        bool replayed; /* the change's own name gets its task in any case */
        bool queued;   /* a task for the change's own name */
        struct queue found;
};

static struct dentry_name name_of(const struct change *c) {
        return (struct dentry_name){.dir = c->parent, .text = c->name, .len = c->name_len};
}

static struct task *change_task(struct batch *b, const struct change *c) {
        struct task *t = name_task(name_of(c), b, NAME_CHANGED);
        t->removed = c->kind == CHANGE_ENTRY_DEL ? c->ino : 0;
        return t;
}

static void queue_stale(void *ctx, struct dentry_name name, struct dentry_value value) {
        struct notify_plan *p = ctx;
        bool own = dentry_name_equal(name, name_of(p->change));
        (void)value;
        p->queued |= own;
        if (!own || !p->replayed)
                name_queue(p->n, own ? change_task(p->batch, p->change)
                                     : name_task(name, p->batch, NAME_COMPARE));
}

static bool has_change(const struct change_set *s, enum change_kind kind, uint64_t ino) {
        for (size_t i = 0; i < s->n; i++)
                if (s->items[i].kind == kind && s->items[i].ino == ino)
                        return true;
        return false;
}

/* The name of a directory that the kernel has, and that a replay will move. */
static bool awaits_replay(const struct notify *n, const struct change_set *s,
                          const struct change *c) {
        if (!n->replays)
                return false;
        for (size_t i = 0; i < s->n; i++) {
                const struct change *m = &s->items[i];
                if (m->kind == CHANGE_ENTRY_ADD && m->is_dir &&
                    (m->ino == c->ino || dentry_name_equal(name_of(m), name_of(c))) &&
                    has_change(s, CHANGE_ENTRY_DEL, m->ino) && known_has(n->known, m->ino))
                        return true;
        }
        return false;
}

/* Dropping a removed directory detaches all mounts below it, so it waits for the replays that take
 * directories out of it. Returns the last of those; 0: there is none. */
static uint64_t last_replay_in(const struct notify *n, const struct change *c) {
        const struct lane *lane = c->kind == CHANGE_ENTRY_DEL ? lane_find(n, c->ino) : NULL;
        uint64_t seq = 0;
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if (!name_is_ready(n, t))
                        seq = MAX_OF(seq, t->replay_seq);
        return seq;
}

/* An expired name keeps its inode in the kernel, and with it the content in the daemon. */
static void release_removed(struct notify *n, const struct change_set *s, const struct change *c) {
        if (c->kind != CHANGE_ENTRY_DEL || !has_change(s, CHANGE_INODE_GONE, c->ino) ||
            !known_has(n->known, c->ino))
                return;
        struct task *t = name_task(name_of(c), NULL, NAME_RELEASE);
        t->removed = c->ino;
        name_queue(n, t);
}

static void assume(struct dentries *d, const struct change *c) {
        dentries_assume(d, name_of(c),
                        c->kind == CHANGE_ENTRY_DEL
                                ? (struct dentry_value){.ino = c->ino, .is_dir = c->is_dir}
                                : (struct dentry_value){0});
}

void fuse_edge_expect(struct fuse_edge *e, const struct change_set *changes, uint64_t seq,
                      bool local) {
        if (!e || !changes)
                return;
        deferred_applied(e->deferred, changes, seq);
        if (!e->config.standalone || !e->config.crash_table)
                return;
        for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
                if ((c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL) &&
                    (!local || c->forced))
                        assume(e->dentries, c);
}

bool plan_entry(struct notify *n, struct batch *b, const struct change_set *s,
                const struct change *c) {
        struct dentries *d = n->edge->dentries;
        uint64_t replay_seq = awaits_replay(n, s, c) ? b->seq : last_replay_in(n, c);
        bool replay = replay_seq != 0;
        struct notify_plan p = {.n = n, .batch = b, .change = c, .replayed = replay};
        struct dentry_value listing;

        PRE(c->name_len <= LIMIT_NAME);
        if (dentries_contended(d, c->parent) && edge_req_holds(n->edge, c->parent))
                dentries_collided(d, c->parent);
        assume(d, c);
        dentries_changed(d, name_of(c), queue_stale, &p);
        if (replay) {
                struct task *t = change_task(b, c);
                dentries_establish(d);
                t->replay_seq = replay_seq;
                t->replay_ns = n->replay_clock_ns + NOTIFY_REPLAY_NS;
                n->replayed_seq = MIN_OF(n->replayed_seq, b->seq - 1); /* after a takeover */
                t->pauses = true;
                name_queue(n, t);
        } else if (!p.queued) {
                release_removed(n, s, c);
        }
        if (!dentries_get(d, dentry_listing(c->parent), &listing))
                return replay || p.queued;
        name_queue(n, name_task(dentry_listing(c->parent), b, NAME_COMPARE));
        return true;
}

static void collect(void *ctx, struct dentry_name name, struct dentry_value value) {
        struct notify_plan *p = ctx;
        if (p->ino == 0 || p->ino == value.ino)
                queue_add(&p->found, name_task(name, NULL, p->job));
}

static void queue_found(struct notify_plan *p) {
        for (struct task *t; (t = queue_take(&p->found, &p->found.head));) {
                t->batch = p->batch;
                t->pauses = t->job == NAME_EXPIRE;
                if (p->batch)
                        p->batch->remaining++;
                p->n->evicting += t->job == NAME_EVICT;
                name_queue(p->n, t);
        }
}

void plan_all(struct notify *n, struct batch *b) {
        struct notify_plan p = {.n = n, .batch = b, .job = NAME_COMPARE};
        queue_init(&p.found);
        dentries_changed_all(n->edge->dentries, collect, &p);
        for (struct task **link = &p.found.head; *link;) {
                struct dentry_name name = task_name(*link);
                struct dentry_value cached;
                if (dentries_get(n->edge->dentries, name, &cached) &&
                    !name_is_current(n->edge->config.fs, name, cached))
                        link = &(*link)->next;
                else
                        free(queue_take(&p.found, link));
        }
        (void)pthread_mutex_lock(&n->lock);
        queue_found(&p);
        (void)pthread_mutex_unlock(&n->lock);
}

void plan_inode(struct notify *n, struct batch *b, uint64_t ino) {
        struct notify_plan p = {.n = n, .batch = b, .job = NAME_EXPIRE, .ino = ino};
        queue_init(&p.found);
        dentries_each(n->edge->dentries, collect, &p);
        (void)pthread_mutex_lock(&n->lock);
        queue_found(&p);
        (void)pthread_mutex_unlock(&n->lock);
}

void plan_lookup(struct notify *n, struct batch *b, uint64_t ino) {
        struct fuse_edge *e = n->edge;
        char text[LIMIT_NAME + 1];
        struct fs_entry entry;
        uint64_t dir = 0;

        if (!e->expire || ino == INO_ROOT || fs_name_of(e->config.fs, ino, &dir, text) < 0 ||
            !edge_entry_of(e, ino, &entry))
                return;
        (void)pthread_mutex_lock(&n->lock);
        dentries_assume(e->dentries, dentry_name(dir, text), edge_dentry_value(&entry));
        name_queue(n, name_task(dentry_name(dir, text), b, NAME_EXPIRE));
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_trim(struct notify *n) {
        struct notify_plan p = {.n = n, .job = NAME_EVICT};
        if (!dentries_over_limit(n->edge->dentries) || hold_is_on(n->edge->hold))
                return;
        queue_init(&p.found);
        (void)pthread_mutex_lock(&n->lock);
        if (n->evicting == 0 && !n->stopping)
                dentries_trim(n->edge->dentries, collect, &p);
        queue_found(&p);
        (void)pthread_mutex_unlock(&n->lock);
}

void plan_rename(struct notify *n, struct batch *b, struct dentry_name from,
                 struct dentry_name to) {
        const struct lane *lane = lane_find(n, from.dir);
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if (t->job != NAME_EVICT && dentry_name_equal(task_name(t), from)) {
                        name_queue(n, name_task(to, b, NAME_COMPARE));
                        return;
                }
}

/* A worker must not drop pages itself: the kernel waits for pages that are being read, and those
 * reads need a worker. */
void fuse_edge_drop_pages(struct fuse_edge *e, uint64_t ino, void (*done)(void *ctx), void *ctx) {
        bool queued = false;
        if (e) {
                struct notify *n = e->notify;
                (void)pthread_mutex_lock(&n->lock);
                queued = !n->stopping;
                if (queued) {
                        struct task *t = task_new(ino, NULL, NULL, 0);
                        t->done = done;
                        t->ctx = ctx;
                        queue_add(&n->inodes, t);
                        (void)pthread_cond_signal(&n->inode_work);
                }
                (void)pthread_mutex_unlock(&n->lock);
        }
        if (!queued)
                done(ctx);
}
