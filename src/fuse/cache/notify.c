/* notify.c: see notify.h. Change sets become batches of tasks; batches are done in the order in which they came. */
#include "notify_internal.h"

#include "base/env.h"
#include "base/thread.h"
#include "core/limits.h"

#include <string.h>
#include <unistd.h>

uint64_t notify_now_ns(void) {
        return env_monotonic_ns(env_system());
}

uint64_t notify_watched_ns(const struct notify *n) {
        return notify_now_ns() - atomic_load(&n->lost_ns);
}

uint64_t notify_full_patience_ns(const struct notify *n) {
        return MIN_OF(atomic_load(&n->ack_timeout_ms) / 10 * UINT64_C(1000000), NOTIFY_PATIENCE_NS);
}

uint64_t notify_patience_ns(const struct notify *n, uint64_t usual_ns) {
        uint64_t vexed = atomic_load(&n->vexed_ns);
        uint64_t patience = notify_full_patience_ns(n);
        return vexed != 0 && notify_now_ns() - vexed < NOTIFY_VEXED_NS ? MIN_OF(usual_ns, patience) : patience;
}

void notify_set_ack_timeout(struct notify *n, uint64_t ms) {
        atomic_store(&n->ack_timeout_ms, ms);
}

void notify_vexed(struct notify *n, uint64_t waited_ns) {
        if (waited_ns >= notify_full_patience_ns(n))
                atomic_store(&n->vexed_ns, notify_now_ns());
}

/* --- queues and batches; the lock is held --- */

void queue_init(struct queue *q) {
        q->head = NULL;
        q->tail = &q->head;
}

void queue_add(struct queue *q, struct task *t) {
        t->next = NULL;
        *q->tail = t;
        q->tail = &t->next;
}

struct task *queue_take(struct queue *q, struct task **link) {
        struct task *t = *link;
        if (!t)
                return NULL;
        *link = t->next;
        if (q->tail == &t->next)
                q->tail = link;
        return t;
}

void queue_clear(struct queue *q) {
        while (q->head)
                free(queue_take(q, &q->head));
}

struct task *task_new(uint64_t ino, struct batch *b, const char *name, size_t len) {
        struct task *t = xmalloc(sizeof(*t) + len);
        *t = (struct task){.ino = ino, .batch = b, .name_len = (uint8_t)len};
        if (len)
                memcpy(t->name, name, len);
        if (b)
                b->remaining++;
        return t;
}

static void add_inode(struct notify *n, struct task *t) {
        queue_add(&n->inodes, t);
        (void)pthread_cond_signal(&n->inode_work);
}

/* Deferred replies do not wait for batches_drain, whose callbacks can wait for the disk. */
static void batch_ready(struct notify *n, struct batch *b) {
        b->ready = true;
        if (b->transaction)
                deferred_invalidated(n->edge->deferred, b->seq);
}

void batch_settle(struct notify *n, struct batch *b) {
        if (b && --b->remaining == 0)
                batch_ready(n, b);
}

void monitor_wake(struct notify *n, bool hurry) {
        if (!n->monitor_sleeps && !hurry)
                return;
        n->monitor_hurries |= hurry;
        if (n->monitor_sleeps && n->woken_ns == 0)
                n->woken_ns = notify_now_ns();
        (void)pthread_cond_signal(&n->monitor_work);
}

void batches_drain(struct notify *n) {
        if (n->draining)
                return;
        n->draining = true;
        while (n->first && n->first->ready) {
                struct batch *b = n->first;
                n->first = b->next;
                if (!n->first)
                        n->last = &n->first;
                (void)pthread_mutex_unlock(&n->lock);
                if (b->done)
                        b->done(b->ctx, b->seq);
                free(b);
                (void)pthread_mutex_lock(&n->lock);
        }
        n->draining = false;
}

/* --- from changes to tasks --- */

static struct task *want_inode(struct batch *b, uint64_t ino, int64_t offset, int64_t length) {
        struct task *t = task_new(ino, NULL, NULL, 0);
        t->offset = offset;
        t->length = length;
        queue_add(&b->inodes, t);
        return t;
}

static bool is_entry(const struct change *c) {
        return c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL;
}

static void want_directory(struct batch *b, uint64_t dir) {
        for (const struct task *t = *b->part; t; t = t->next)
                if (t->ino == dir && t->offset == 0)
                        return;
        (void)want_inode(b, dir, 0, 0);
}

static void want_content(struct batch *b, const struct change *c) {
        int64_t length = c->length > INT64_MAX ? 0 : (int64_t)c->length;
        struct task *t = want_inode(b, c->ino, (int64_t)c->offset, length);
        t->content = true;
        t->grows = c->grows;
}

static void want_change(struct batch *b, const struct change *c) {
        switch (c->kind) {
        case CHANGE_CONTENT:
                want_content(b, c);
                break;
        case CHANGE_ATTR:
        case CHANGE_XATTR:
        case CHANGE_INODE_GONE:
                want_inode(b, c->ino, -1, 0)->rights = c->rights || (c->forced && c->kind == CHANGE_ATTR);
                break;
        case CHANGE_ENTRY_ADD:
        case CHANGE_ENTRY_DEL:
                want_directory(b, c->parent);
                break;
        case CHANGE_INODE_NEW: /* numbers are never reused: the kernel cannot know it, but see want_adopted */
        case CHANGE_SETTING:
        case CHANGE_LOG:
                break;
        }
}

/* The kernel keeps nothing of an inode that it does not know, nor of the names in it; and no answer is under way that would tell it of the
 * inode as it was. */
static bool kernel_lacks(const struct notify *n, const struct change *c) {
        uint64_t ino = is_entry(c) ? c->parent : c->ino;
        return ino != INO_ROOT && !known_has(n->known, ino);
}

/* Until the past of a content is dropped, answers show it, also those that are begun behind the change: one may be under way by now. */
static bool was_shown(const struct notify *n, const struct change *c, uint64_t seq) {
        return c->kind == CHANGE_CONTENT && !fs_told(n->edge->config.fs, c->ino, seq, false);
}

/* A file that this node had prepared, by an operation that was applied after its EIO. The kernel still has its temporary name. */
static void want_adopted(struct notify *n, struct batch *b, const struct change_set *s, const struct change *c) {
        want_inode(b, c->ino, -1, 0)->rights = true;
        if (c->parent != 0 && !plan_entry(n, b, s, c))
                want_directory(b, c->parent);
}

static void want_part(struct notify *n, struct batch *b, const struct change_set *s, bool passed, bool only_forced) {
        b->part = b->inodes.tail;
        for (size_t i = 0; i < s->n; i++) {
                const struct change *c = &s->items[i];
                if (only_forced && !c->forced)
                        continue;
                if (c->kind == CHANGE_INODE_NEW)
                        dentries_inode_created(n->edge->dentries, c->ino);
                if (c->kind == CHANGE_INODE_NEW && known_has(n->known, c->ino))
                        want_adopted(n, b, s, c);
                if (is_entry(c) && plan_entry(n, b, s, c))
                        continue;
                if (!passed || !kernel_lacks(n, c) || was_shown(n, c, b->seq))
                        want_change(b, c);
        }
}

/* Part by part: each change is compared with the others, and a transaction has too many for that. */
static void want_changes(struct notify *n, struct batch *b, const struct change_set *s, bool only_forced) {
        bool passed = workers_passed(n->edge, b->generation);
        for (size_t i = 0; i < change_set_parts(s); i++) {
                const struct change_set part = change_set_part(s, i);
                want_part(n, b, &part, passed, only_forced);
        }
}

static struct batch *batch_new(struct notify *n, uint64_t seq, void (*done)(void *ctx, uint64_t seq), void *ctx) {
        struct batch *b = NEW(struct batch);
        *b = (struct batch){.seq = seq, .generation = atomic_fetch_add(&n->generation, 1) + 1, .done = done, .ctx = ctx};
        queue_init(&b->inodes);
        return b;
}

static void batch_add(struct notify *n, struct batch *b) {
        if (b->inodes.head || b->everything)
                add_inode(n, task_new(0, b, NULL, 0));
        if (b->remaining == 0)
                batch_ready(n, b);
        *n->last = b;
        n->last = &b->next;
        batches_drain(n);
}

/* Of its own operations the kernel knows everything that it keeps: tests/unit/fuse/test_local.c is the proof. The exception is
 * what a path rule forces. */
void notify_changes(struct notify *n, const struct change_set *changes, uint64_t seq, bool local, void (*done)(void *ctx, uint64_t seq),
                    void *ctx) {
        struct batch *b = batch_new(n, seq, done, ctx);
        (void)pthread_mutex_lock(&n->lock);
        atomic_store(&n->seq, seq);
        if (n->transaction_begun)
                deferred_logged(n->edge->deferred, seq);
        else if (!n->stopping)
                want_changes(n, b, changes, local);
        n->transaction_begun = false;
        batch_add(n, b);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_transaction(struct notify *n, const struct change_set *changes, uint64_t seq) {
        struct batch *b = batch_new(n, seq, NULL, NULL);
        b->transaction = true;
        (void)pthread_mutex_lock(&n->lock);
        atomic_store(&n->seq, seq);
        n->transaction_begun = true;
        if (!n->stopping)
                want_changes(n, b, changes, false);
        batch_add(n, b);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_inode(struct notify *n, uint64_t ino, int64_t offset) {
        (void)atomic_fetch_add(&n->generation, 1);
        struct task *t = task_new(ino, NULL, NULL, 0);
        t->offset = offset;
        t->rights = offset < 0;
        (void)pthread_mutex_lock(&n->lock);
        if (n->stopping)
                free(t);
        else
                add_inode(n, t);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_all(struct notify *n, void (*done)(void *ctx, uint64_t seq), void *ctx) {
        struct batch *b = batch_new(n, notify_seq(n), done, ctx);
        (void)pthread_mutex_lock(&n->lock);
        b->everything = !n->stopping;
        batch_add(n, b);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_renaming(struct notify *n, struct dentry_name from, struct dentry_name to) {
        (void)pthread_mutex_lock(&n->lock);
        if (!n->stopping && lane_find(n, from.dir)) {
                struct batch *b = batch_new(n, notify_seq(n), NULL, NULL);
                plan_rename(n, b, from, to);
                batch_add(n, b);
        }
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_pause(struct notify *n, uint64_t dir, void (*done)(void *ctx, uint64_t seq), void *ctx) {
        (void)pthread_mutex_lock(&n->lock);
        struct batch *b = batch_new(n, notify_seq(n), done, ctx);
        if (!n->stopping) {
                struct task *t = name_task(dentry_listing(dir), b, NAME_BARRIER);
                t->pauses = true;
                name_queue(n, t);
        }
        batch_add(n, b);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_replays(struct notify *n, bool enabled) {
        (void)pthread_mutex_lock(&n->lock);
        n->replays = enabled;
        (void)pthread_mutex_unlock(&n->lock);
        notify_replayed(n, enabled ? 0 : UINT64_MAX);
}

void notify_replayed(struct notify *n, uint64_t seq) {
        (void)pthread_mutex_lock(&n->lock);
        n->replayed_seq = seq;
        if (n->lane_order.head)
                (void)pthread_cond_broadcast(&n->name_work);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_known(struct notify *n, uint64_t ino) {
        known_add(n->known, ino);
        expired_answered(n->expired, ino);
}

void notify_answered(struct notify *n, uint64_t ino) {
        expired_answered(n->expired, ino);
}

bool notify_knows(const struct notify *n, uint64_t ino) {
        return known_has(n->known, ino);
}

void notify_forgotten(struct notify *n, uint64_t ino, uint64_t count) {
        known_forget(n->known, ino, count);
        expired_answered(n->expired, ino); /* a lookup under way may bring it back with attributes */
}

uint64_t notify_generation(const struct notify *n) {
        return atomic_load(&n->generation);
}

uint64_t notify_seq(const struct notify *n) {
        return atomic_load(&n->seq);
}

/* --- life --- */

struct notify *notify_start(struct fuse_edge *e) {
        struct notify *n = NEW(struct notify);
        n->edge = e;
        n->known = known_new(e->config.crash_table);
        e->refresher = refresher_new(e, n->known);
        n->expired = expired_new(e);
        atomic_init(&n->generation, 1);
        atomic_init(&n->ack_timeout_ms, 10 * NOTIFY_PATIENCE_NS / 1000000);
        (void)pthread_mutex_init(&n->lock, NULL);
        (void)pthread_cond_init(&n->inode_work, NULL);
        (void)pthread_cond_init(&n->name_work, NULL);
        (void)pthread_cond_init(&n->monitor_work, NULL);
        queue_init(&n->inodes);
        n->lanes = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free);
        queue_init(&n->doubts);
        n->last = &n->first;
        for (unsigned i = 0; i < NAME_THREADS; i++)
                n->slots[i].stat_fd = -1;
        for (unsigned i = 0; i < ARRAY_LEN(n->threads); i++) {
                void *(*run)(void *) = i < INODE_THREADS                  ? notify_inode_main
                                       : i < INODE_THREADS + NAME_THREADS ? notify_name_main
                                                                          : notify_monitor_main;
                if (thread_start("notify", run, n, &n->threads[i]) != 0)
                        break;
                n->n_threads++;
        }
        if (n->n_threads == ARRAY_LEN(n->threads))
                return n;
        notify_stop(n);
        notify_free(n);
        return NULL;
}

void notify_stop(struct notify *n) {
        deferred_stop(n->edge->deferred);
        (void)pthread_mutex_lock(&n->lock);
        n->stopping = true;
        (void)pthread_cond_broadcast(&n->inode_work);
        (void)pthread_cond_broadcast(&n->name_work);
        (void)pthread_cond_broadcast(&n->monitor_work);
        (void)pthread_mutex_unlock(&n->lock);
        for (unsigned i = 0; i < n->n_threads; i++)
                (void)pthread_join(n->threads[i], NULL);
        n->n_threads = 0;
        for (unsigned i = 0; i < NAME_THREADS; i++)
                if (n->slots[i].stat_fd >= 0)
                        (void)close(n->slots[i].stat_fd);
        (void)pthread_mutex_lock(&n->lock);
        queue_clear(&n->inodes);
        names_clear(n);
        for (struct batch *b = n->first; b; b = b->next) {
                queue_clear(&b->inodes);
                b->ready = true;
        }
        batches_drain(n);
        (void)pthread_mutex_unlock(&n->lock);
        revalidator_stop(n->edge->revalidator);
        refresher_stop(n->edge->refresher);
}

void notify_free(struct notify *n) {
        queue_clear(&n->doubts);
        refresher_free(n->edge->refresher);
        known_free(n->known);
        expired_free(n->expired);
        g_hash_table_destroy(n->lanes);
        (void)pthread_mutex_destroy(&n->lock);
        (void)pthread_cond_destroy(&n->inode_work);
        (void)pthread_cond_destroy(&n->name_work);
        (void)pthread_cond_destroy(&n->monitor_work);
        free(n);
}
