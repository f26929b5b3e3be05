/* notify_inode.c: attributes, pages and listings; inodes in doubt; the fence behind a change set. */
#include "notify_internal.h"

#include <time.h>

#define FENCE_SPINS   64
#define PAUSE_NS      50000
#define LONG_PAUSE_NS 1000000            /* for somebody who has not run for long */
#define PAUSE_MAX_NS  UINT64_C(50000000) /* what a pause counts at the most */
#define CONTENT_TRIES 3
#define DOUBT_WAIT_NS UINT64_C(20000000) /* how long a change set waits for an inode in doubt where patience has been in vain */
#define FORGOTTEN_NS  UINT64_C(2000000000) /* see is_written_off */

static void pause_ns(long ns) {
        (void)nanosleep(&(struct timespec){.tv_nsec = ns}, NULL); /* too short a pause is looked at again */
}

/* The kernel does not know the inode, but either is about to or is about to say that it has forgotten it. */
static bool in_doubt(const struct notify *n, uint64_t ino, errint_t error) {
        return error == -ENOENT && known_has(n->known, ino);
}

/* Whoever comes by its name asks; who has it open already finds out as soon as the kernel knows it. */
static void doubt(struct notify *n, uint64_t ino, int64_t offset, int64_t length) {
        struct task *t = task_new(ino, NULL, NULL, 0);
        t->offset = offset;
        t->length = length;
        t->queued_ns = notify_watched_ns(n);
        t->lookups = known_count(n->known, ino);
        (void)pthread_mutex_lock(&n->lock);
        queue_add(&n->doubts, t);
        monitor_wake(n, false);
        (void)pthread_mutex_unlock(&n->lock);
}

void notify_inode_once(struct notify *n, uint64_t ino, int64_t offset, int64_t length) {
        if (atomic_load(&n->recovering))
                return;
        if (in_doubt(n, ino, expired_invalidate(n->expired, ino, offset, length))) /* any other error: the session is ending */
                doubt(n, ino, offset, length);
}

void notify_inode_surely(struct notify *n, struct batch *b, uint64_t ino, int64_t offset, int64_t length) {
        uint64_t waited = 0, last = notify_now_ns();
        if (atomic_load(&n->recovering))
                return;
        for (;;) {
                if (!in_doubt(n, ino, expired_invalidate(n->expired, ino, offset, length)))
                        return;
                uint64_t now = notify_now_ns();
                waited += MIN_OF(now - last, PAUSE_MAX_NS); /* where the whole machine did not run, nobody is late */
                last = now;
                if (waited >= notify_patience_ns(n, DOUBT_WAIT_NS)) {
                        notify_vexed(n, waited);
                        break;
                }
                pause_ns(waited < DOUBT_WAIT_NS ? PAUSE_NS : LONG_PAUSE_NS);
        }
        plan_inode(n, b, ino);
        doubt(n, ino, offset, length);
}

/* A daemon that crashed may have counted an answer that it never wrote, or lost a FORGET. No FORGET ever comes for those lookups. */
static bool is_written_off(struct notify *n, struct task *t) {
        uint64_t now = notify_watched_ns(n), lookups = known_count(n->known, t->ino);
        if (lookups != t->lookups) {
                t->lookups = lookups;
                t->queued_ns = now;
        }
        if (!n->edge->config.recovered || now < t->queued_ns + FORGOTTEN_NS)
                return false;
        known_forget(n->known, t->ino, lookups);
        fs_forget(n->edge->config.fs, t->ino, lookups);
        return true;
}

void notify_doubts(struct notify *n) {
        struct queue again;
        queue_init(&again);
        for (struct task *t; !n->stopping && (t = queue_take(&n->doubts, &n->doubts.head));) {
                (void)pthread_mutex_unlock(&n->lock);
                bool still = in_doubt(n, t->ino, expired_invalidate(n->expired, t->ino, t->offset, t->length)) && !is_written_off(n, t);
                (void)pthread_mutex_lock(&n->lock);
                if (still)
                        queue_add(&again, t);
                else
                        free(t);
        }
        while (again.head)
                queue_add(&n->doubts, queue_take(&again, &again.head));
}

static bool refresh(struct notify *n, uint64_t ino, bool has_changed) {
        return atomic_load(&n->recovering) || (ino != INO_ROOT && !known_has(n->known, ino)) ||
               refresh_inode(n->edge->refresher, ino, has_changed);
}

/* If the kernel cannot be made to fetch the attributes, a lookup brings them to calls by name. */
static void forget_attributes(struct notify *n, struct batch *b, const struct task *t) {
        notify_inode_surely(n, b, t->ino, t->offset, t->length);
        if (t->rights && !refresh(n, t->ino, true) && b)
                plan_lookup(n, b, t->ino);
}

/* --- everything: another history was taken over --- */

static void forget_one(void *ctx, uint64_t ino) {
        notify_inode_surely(ctx, NULL, ino, 0, 0);
        (void)refresh(ctx, ino, false); /* else the request layer still refuses a former owner */
}

static void forget_all(struct notify *n, struct batch *b) {
        plan_all(n, b);
        forget_one(n, INO_ROOT); /* which is known without having been answered */
        known_each(n->known, forget_one, n);
}

/* --- the fence --- */

bool workers_passed(const struct fuse_edge *e, uint64_t generation) {
        for (unsigned i = 0; i < e->n_workers; i++) {
                uint64_t active = atomic_load(&e->workers[i].active);
                if (active != 0 && active < generation)
                        return false;
        }
        return true;
}

/* Waits until no worker is within a request that began before the change set. */
static void fence(const struct notify *n, uint64_t generation) {
        for (int i = 0; !workers_passed(n->edge, generation); i++)
                pause_ns(i < FENCE_SPINS ? 0 : PAUSE_NS);
}

/* The kernel discards the reply to a GETATTR that an invalidation has overtaken. The read(2) that
 * asked would then stop at the old end of the file. A stored byte raises the size without asking. */
static void raise_size(struct notify *n, struct batch *b, uint64_t ino) {
        struct fs *fs = n->edge->config.fs;
        CLEANUP(blob_unrefp) struct blob *stored = fs_settled_content(fs, ino);
        uint8_t last = 0;
        if (atomic_load(&n->recovering) || blob_size(stored) == 0 || blob_is_damaged(stored))
                return;
        const uint64_t offset = blob_size(stored) - 1;
        (void)blob_read(stored, offset, &last, 1);
        if (notify_send_byte(n->edge, ino, offset, last) == -ENOENT)
                return;
        CLEANUP(blob_unrefp) struct blob *now = fs_settled_content(fs, ino);
        if (now != stored) /* the byte may have replaced a newer one */
                notify_inode_surely(n, b, ino, 0, 0);
}

/* Somebody who reads all the time may be shown old content at each try: the last one is made with the new. */
static void forget_content(struct notify *n, struct batch *b, const struct task *t) {
        struct fs *fs = n->edge->config.fs;
        int64_t offset = t->offset, length = t->length;
        bool grows = t->grows;
        for (int i = 1;; i++) {
                /* An answer with what was before that began behind the batch's own fence. */
                if (fs_telling(fs, t->ino, b->seq) || i > 1)
                        fence(n, atomic_fetch_add(&n->generation, 1) + 1);
                notify_inode_surely(n, b, t->ino, offset, length);
                if (fs_told(fs, t->ino, b->seq, i >= CONTENT_TRIES))
                        break;
                offset = length = 0;
                grows = true; /* a later change may have been notified while this one hid its size */
        }
        if (grows)
                raise_size(n, b, t->ino);
}

static void run_batch(struct notify *n, struct batch *b) {
        fence(n, b->generation);
        if (b->everything)
                forget_all(n, b);
        for (struct task *t; (t = queue_take(&b->inodes, &b->inodes.head)); free(t))
                if (t->content)
                        forget_content(n, b, t);
                else
                        forget_attributes(n, b, t);
}

/* The other members wait for a change, and expel a node that takes too long. No write waits for a takeover. */
static int64_t refresh_deadline_us(const struct notify *n, const struct batch *b) {
        if (b && b->everything)
                return INT64_MAX;
        return g_get_monotonic_time() + (int64_t)atomic_load(&n->ack_timeout_ms) * G_TIME_SPAN_MILLISECOND / 2;
}

void *notify_inode_main(void *arg) {
        struct notify *n = arg;
        refresher_join(n->edge->refresher);
        (void)pthread_mutex_lock(&n->lock);
        while (!n->stopping) {
                struct task *t = queue_take(&n->inodes, &n->inodes.head);
                if (!t) {
                        (void)pthread_cond_wait(&n->inode_work, &n->lock);
                        continue;
                }
                (void)pthread_mutex_unlock(&n->lock);
                const int64_t patient_until_us = refresh_deadline_us(n, t->batch);
                if (t->batch)
                        run_batch(n, t->batch);
                else
                        forget_attributes(n, NULL, t);
                refresh_done(n->edge->refresher, patient_until_us);
                if (t->done)
                        t->done(t->ctx);
                (void)pthread_mutex_lock(&n->lock);
                batch_settle(n, t->batch);
                free(t);
                batches_drain(n);
        }
        (void)pthread_mutex_unlock(&n->lock);
        return NULL;
}
