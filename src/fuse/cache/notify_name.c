/* notify_name.c: invalidates names, in order per directory, each followed by the listing. */
#include "notify_internal.h"

#include "base/proc.h"
#include "moved.h"

/* --- lanes; the lock is held --- */

struct lane *lane_find(const struct notify *n, uint64_t dir) {
        return g_hash_table_lookup(n->lanes, &dir);
}

static struct lane *lane_get(struct notify *n, uint64_t dir) {
        struct lane *lane = lane_find(n, dir);
        if (lane)
                return lane;
        lane = NEW(struct lane);
        *lane = (struct lane){.dir = dir, .link.data = lane};
        queue_init(&lane->tasks);
        (void)g_hash_table_insert(n->lanes, &lane->dir, lane);
        g_queue_push_tail_link(&n->lane_order, &lane->link);
        return lane;
}

static void lane_release(struct notify *n, struct lane *lane) {
        g_queue_unlink(&n->lane_order, &lane->link);
        if (lane->tasks.head)
                g_queue_push_tail_link(&n->lane_order, &lane->link);
        else
                (void)g_hash_table_remove(n->lanes, &lane->dir);
}

void name_queue(struct notify *n, struct task *t) {
        struct lane *lane = lane_get(n, t->ino);
        t->queued_ns = notify_watched_ns(n);
        queue_add(&lane->tasks, t);
        if (t->batch) {
                lane->awaited++;
                lane->wants_pause |= t->pauses || lane->paused > 0 || atomic_load(&n->recovering);
        }
        (void)pthread_cond_signal(&n->name_work);
        monitor_wake(n, lane->wants_pause);
}

struct task *name_task(struct dentry_name name, struct batch *b, enum name_job job) {
        struct task *t = task_new(name.dir, b, name.text, name.len);
        t->job = job;
        return t;
}

bool name_is_ready(const struct notify *n, const struct task *t) {
        return t->replay_seq <= n->replayed_seq || t->replay_ns <= n->replay_clock_ns;
}

/* The task stays at the head of its lane while it runs. */
static struct lane *lane_take(struct notify *n) {
        for (GList *l = n->lane_order.head; l; l = l->next) {
                struct lane *lane = l->data;
                if (!lane->slot && (lane->probe || name_is_ready(n, lane->tasks.head)))
                        return lane;
        }
        return NULL;
}

/* The lock is released while waiting requests are answered. */
static void task_finish(struct notify *n, struct lane *lane) {
        struct task *t = queue_take(&lane->tasks, &lane->tasks.head);
        lane->awaited -= t->batch != NULL;
        lane->paused -= t->paused;
        n->evicting -= t->job == NAME_EVICT;
        revalidation_release(t->revalidation);
        batch_settle(n, t->batch);
        if (t->paused) {
                (void)pthread_mutex_unlock(&n->lock);
                pause_end(n->edge->pauses, t->ino);
                (void)pthread_mutex_lock(&n->lock);
        }
        free(t);
}

void names_clear(struct notify *n) {
        while (n->lane_order.head) {
                struct lane *lane = n->lane_order.head->data;
                task_finish(n, lane);
                lane_release(n, lane);
        }
}

/* --- invalidation; without the lock --- */

static errint_t send_name(struct notify *n, struct slot *slot, struct dentry_name name, bool drop) {
        atomic_store(&slot->sending, true);
        errint_t r = notify_send_name(n->edge, name, drop, slot->since);
        atomic_store(&slot->sending, false);
        return r;
}

static void await_lock(struct notify *n, struct slot *slot, uint64_t dir) {
        atomic_store(&slot->sending, true);
        (void)notify_await_lock(n->edge, dir);
        atomic_store(&slot->sending, false);
}

static uint64_t current_ino(struct fs *fs, struct dentry_name name) {
        bool is_dir = false, is_open = false;
        return fs_name_now(fs, name.dir, name.text, name.len, &is_dir, &is_open);
}

static bool agrees(struct fs *fs, struct dentry_name name, struct dentry_value cached,
                   uint64_t now) {
        return !cached.unsure && cached.ino == now && !fs_is_gone(fs, cached.ino) &&
               !fs_is_gone(fs, name.dir);
}

bool name_is_current(struct fs *fs, struct dentry_name name, struct dentry_value cached) {
        return agrees(fs, name, cached, current_ino(fs, name));
}

/* A directory keeps its name in the kernel until the last queued change that takes the name from it
 * is done. */
static bool is_removed_later(struct notify *n, const struct task *t, uint64_t dir) {
        bool later = false;
        (void)pthread_mutex_lock(&n->lock);
        for (const struct task *u = t->next; u && !later; u = u->next)
                later = u->job == NAME_CHANGED && u->removed == dir && dentry_name_equal(task_name(u), task_name(t));
        (void)pthread_mutex_unlock(&n->lock);
        return later;
}

/* A local rename or a lookup can take a directory to a name that its replays know nothing of. The
 * task for that name then waits, in a pause, until the next replay has fetched the directory. */
static bool waits_for_replay(struct notify *n, struct task *t, uint64_t dir) {
        (void)pthread_mutex_lock(&n->lock);
        uint64_t seq = moved_next_replay(n, dir);
        if (seq != 0) {
                t->job = NAME_COMPARE;
                t->removed = 0;
                t->replay_seq = seq;
                t->replay_ns = n->replay_clock_ns + NOTIFY_REPLAY_NS;
                lane_find(n, t->ino)->wants_pause = true;
                monitor_wake(n, true);
        }
        (void)pthread_mutex_unlock(&n->lock);
        return seq != 0;
}

/* A lookup that revalidates a name takes no lock, so its reply can renew an expired name. Hence a
 * name whose inode has gone is dropped. Dropping detaches mounts, so all others are only expired,
 * and stay in the table if the kernel has them. */
static bool invalidate(struct notify *n, struct slot *slot, struct task *t) {
        struct fs *fs = n->edge->config.fs;
        struct dentry_name name = task_name(t);
        struct dentry_value cached;
        if (!dentries_get(n->edge->dentries, name, &cached))
                return true;
        uint64_t now = current_ino(fs, name); /* read once: a directory can leave and return */
        if (t->job != NAME_EXPIRE && agrees(fs, name, cached, now))
                return true;
        bool gone = fs_is_gone(fs, cached.ino);
        bool differs = cached.ino != 0 && (gone || cached.ino != now);
        bool moved = differs && cached.is_dir && !gone && fs_is_linked(fs, cached.ino);
        if (cached.is_dir && !gone && t->job != NAME_EXPIRE) {
                moved_wait_for_tasks(n->edge, cached.ino);
                if (is_removed_later(n, t, cached.ino))
                        return true;
                if (waits_for_replay(n, t, cached.ino))
                        return false;
        }
        bool drop = (differs && !moved) || !n->edge->expire;
        errint_t r = send_name(n, slot, name, drop);
        if (r == -EAGAIN)
                return false;
        if (drop || r < 0 || (cached.ino == 0 && !cached.unsure) ||
            dentry_name_equal(name, dentry_listing(name.dir)))
                dentries_remove(n->edge->dentries, name, cached.stamp);
        if (moved)
                dentries_mark_unsure(n->edge->dentries, name, cached.ino);
        return true;
}

/* Without FUSE_EXPIRE_ONLY, the name of a known inode stays: it may be a mount point. */
static bool evict(struct notify *n, struct slot *slot, struct dentry_name name) {
        struct dentry_value cached;
        if (!dentries_get(n->edge->dentries, name, &cached) || cached.is_dir ||
            (!n->edge->expire && known_has(n->known, cached.ino)))
                return true;
        if (send_name(n, slot, name, !n->edge->expire) == -EAGAIN)
                return false;
        dentries_remove(n->edge->dentries, name, cached.stamp);
        return true;
}

/* A directory that has had the name since may still have it in the kernel. */
static bool release(struct notify *n, struct slot *slot, const struct task *t) {
        struct dentry_name name = task_name(t);
        struct dentry_value cached;
        if (!known_has(n->known, t->removed) || current_ino(n->edge->config.fs, name) != 0 ||
            (dentries_get(n->edge->dentries, name, &cached) && cached.is_dir &&
             cached.ino != t->removed))
                return true;
        return send_name(n, slot, name, true) != -EAGAIN;
}

/* False, here and above: the task has to run again. */
static bool run(struct notify *n, struct slot *slot, struct task *t) {
        slot->since = dentries_clock(n->edge->dentries);
        switch (t->job) {
        case NAME_EVICT:
                return evict(n, slot, task_name(t));
        case NAME_RELEASE:
                return release(n, slot, t);
        case NAME_BARRIER:
                await_lock(n, slot, t->ino);
                break;
        case NAME_CHANGED:
        case NAME_COMPARE:
        case NAME_EXPIRE:
                if (!invalidate(n, slot, t))
                        return false;
                notify_inode_surely(n, NULL, t->ino, 0, 0);
                break;
        }
        return true;
}

static void serve(struct notify *n, struct slot *slot, struct lane *lane) {
        struct task *t = name_is_ready(n, lane->tasks.head) ? lane->tasks.head : NULL;
        lane->slot = slot;
        lane->probe = false;
        slot->started_ns = notify_watched_ns(n);
        (void)pthread_mutex_unlock(&n->lock);
        bool done = t && run(n, slot, t);
        if (!t)
                await_lock(n, slot, lane->dir);
        (void)pthread_mutex_lock(&n->lock);
        if (done)
                task_finish(n, lane);
        lane->slot = NULL;
        lane_release(n, lane);
}

void *notify_name_main(void *arg) {
        struct notify *n = arg;
        int stat_fd = proc_state_open();
        (void)pthread_mutex_lock(&n->lock);
        struct slot *slot = &n->slots[n->next_slot++];
        slot->stat_fd = stat_fd; /* notify_stop closes it, when nobody looks any more */
        while (!n->stopping) {
                struct lane *lane = lane_take(n);
                if (!lane) {
                        (void)pthread_cond_wait(&n->name_work, &n->lock);
                        continue;
                }
                serve(n, slot, lane);
                batches_drain(n);
        }
        (void)pthread_mutex_unlock(&n->lock);
        return NULL;
}
