/* moved.c: see moved.h. */
#include "moved.h"

#include "notify_internal.h"

#include "fuse/replay.h"

#include <time.h>

#define TASKS_TRIES    1000u
#define TASKS_PAUSE_NS 100000L

void moved_wait_for_tasks(struct fuse_edge *e, uint64_t ino) {
        struct fs_entry entry;
        if (!edge_entry_of(e, ino, &entry))
                return;
        for (unsigned i = 0; i < TASKS_TRIES && entry.attr.change_seq > notify_seq(e->notify); i++)
                (void)nanosleep(&(struct timespec){.tv_nsec = TASKS_PAUSE_NS}, NULL);
}

/* With the lock held. A `seq` or `removed` of 0 matches any. */
static bool is_awaited(const struct notify *n, struct dentry_name name, uint64_t seq,
                       uint64_t removed) {
        const struct lane *lane = lane_find(n, name.dir);
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if ((seq == 0 || t->replay_seq == seq) && (removed == 0 || t->removed == removed) &&
                    dentry_name_equal(task_name(t), name) && !name_is_ready(n, t))
                        return true;
        return false;
}

static const struct task *first_move(const struct notify *n, uint64_t ino) {
        const struct task *first = NULL;
        for (const GList *l = n->lane_order.head; l; l = l->next)
                for (const struct task *t = ((const struct lane *)l->data)->tasks.head; t;
                     t = t->next)
                        if (t->removed == ino && !name_is_ready(n, t) &&
                            (!first || t->replay_seq < first->replay_seq))
                                first = t;
        return first;
}

uint64_t moved_next_replay(const struct notify *n, uint64_t ino) {
        const struct task *t = first_move(n, ino);
        return t ? t->replay_seq : 0;
}

/* Such a task delays the acknowledgement or holds a pause. */
static bool is_compared(const struct notify *n, struct dentry_name name) {
        const struct lane *lane = lane_find(n, name.dir);
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if ((t->batch || t->paused) && dentry_name_equal(task_name(t), name))
                        return true;
        return false;
}

static bool is_being_invalidated(const struct notify *n, struct dentry_name name, uint64_t ino) {
        const struct lane *lane = lane_find(n, name.dir);
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if ((t->removed == ino || t->job != NAME_CHANGED) &&
                    dentry_name_equal(task_name(t), name))
                        return true;
        return false;
}

/* With the lock held. The tree changes a moment before the notifier learns of it, and before the
 * kernel gets the reply to its own rename. Nothing is acknowledged meanwhile. */
static bool has_just_moved(const struct notify *n, struct dentry_name name, const struct attr *a) {
        struct dentries *d = n->edge->dentries;
        struct dentry_value cached;
        return (a->change_seq > notify_seq(n) || dentries_is_renamed(d, name)) &&
               dentries_get(d, name, &cached) && cached.ino == a->ino && !cached.unsure &&
               !is_being_invalidated(n, name, a->ino);
}

uint64_t moved_from(struct fuse_edge *e, struct dentry_name name, uint64_t now) {
        struct notify *n = e->notify;
        struct dentry_value cached;
        struct fs_entry entry;
        if (!dentries_get(e->dentries, name, &cached) || !cached.is_dir || cached.ino == now ||
            fs_is_gone(e->config.fs, cached.ino) || !edge_entry_of(e, cached.ino, &entry))
                return 0;
        bool linked = fs_is_linked(e->config.fs, cached.ino);
        (void)pthread_mutex_lock(&n->lock);
        bool stays = is_awaited(n, name, 0, cached.ino) ||
                     (is_compared(n, name) && first_move(n, cached.ino)) ||
                     (linked && has_just_moved(n, name, &entry.attr));
        (void)pthread_mutex_unlock(&n->lock);
        return stays ? cached.ino : 0;
}

static bool is_live_directory(const struct fuse_edge *e, struct dentry_value v) {
        return v.is_dir && !fs_is_gone(e->config.fs, v.ino) && fs_is_linked(e->config.fs, v.ino);
}

uint64_t moved_cached_directory(struct fuse_edge *e, struct dentry_name name) {
        struct dentry_value v;
        return dentries_get(e->dentries, name, &v) && is_live_directory(e, v) ? v.ino : 0;
}

uint64_t moved_directory_at(struct fuse_edge *e, struct dentry_name name) {
        struct dentry_value v = {0};
        bool is_open = false;
        if (!e->config.standalone && !dentries_get(e->dentries, name, &v))
                v.ino = fs_name_now(e->config.fs, name.dir, name.text, name.len, &v.is_dir,
                                    &is_open);
        return is_live_directory(e, v) ? v.ino : 0;
}

/* The reply only renews what the table has, and the awaited task will find that. */
bool moved_keeps_lifetime(struct fuse_edge *e, struct dentry_name name, uint64_t ino) {
        struct notify *n = e->notify;
        struct dentry_value cached;
        (void)pthread_mutex_lock(&n->lock);
        bool keeps = is_awaited(n, name, 0, ino) && dentries_get(e->dentries, name, &cached) &&
                     cached.ino == ino;
        (void)pthread_mutex_unlock(&n->lock);
        return keeps;
}

bool moved_is_awaited(struct fuse_edge *e, struct dentry_name name, uint64_t seq) {
        struct notify *n = e->notify;
        (void)pthread_mutex_lock(&n->lock);
        bool awaited = seq != 0 && is_awaited(n, name, seq, 0);
        (void)pthread_mutex_unlock(&n->lock);
        return awaited;
}

bool moved_must_wait(struct fuse_edge *e, struct dentry_name name, uint64_t seq) {
        struct notify *n = e->notify;
        (void)pthread_mutex_lock(&n->lock);
        bool awaited = seq != 0 && !n->stopping && is_awaited(n, name, seq, 0);
        const struct lane *lane = lane_find(n, name.dir);
        bool preceded = awaited && (lane->slot || name_is_ready(n, lane->tasks.head));
        (void)pthread_mutex_unlock(&n->lock);
        return preceded || (awaited && retries_walking(e->retries, name.dir, notify_now_ns()));
}

/* Under the lock, so that the name's task finds the name in the table. */
bool moved_grant(struct fuse_edge *e, struct dentry_name name, struct dentry_value value,
                 uint64_t seq) {
        struct notify *n = e->notify;
        bool cached = false;
        (void)pthread_mutex_lock(&n->lock);
        if (seq != 0 && is_awaited(n, name, seq, 0))
                cached = dentries_op_grant(dentries_op_begin(e->dentries, DENTRY_ADD, name,
                                                             (struct dentry_name){0}, 0),
                                           value);
        (void)pthread_mutex_unlock(&n->lock);
        if (!cached)
                dentries_withhold(e->dentries, name, value);
        return cached;
}

static bool is_removed_at(const struct task *first, struct dentry_name name) {
        for (const struct task *t = first; t; t = t->next)
                if (t->replay_seq == first->replay_seq && t->removed != 0 &&
                    dentry_name_equal(task_name(t), name))
                        return true;
        return false;
}

/* Whether the name did not exist before the first change of it that is awaited. */
static bool was_missing(const struct notify *n, struct dentry_name name) {
        const struct lane *lane = lane_find(n, name.dir);
        for (const struct task *t = lane ? lane->tasks.head : NULL; t; t = t->next)
                if (dentry_name_equal(task_name(t), name) && !name_is_ready(n, t))
                        return !is_removed_at(t, name);
        return false;
}

bool moved_is_early(struct fuse_edge *e, struct dentry_name name, uint64_t ino) {
        struct notify *n = e->notify;
        struct dentry_value cached;
        if (dentries_get(e->dentries, name, &cached) && cached.ino != 0)
                return false;
        (void)pthread_mutex_lock(&n->lock);
        bool early = was_missing(n, name) && first_move(n, ino) != NULL;
        (void)pthread_mutex_unlock(&n->lock);
        return early;
}

bool moved_is_unsettled(struct fuse_edge *e, struct dentry_name name, struct dentry_value now) {
        struct notify *n = e->notify;
        struct dentry_value cached;
        if (dentries_get(e->dentries, name, &cached) && cached.is_dir)
                return cached.ino != now.ino;
        if (!now.is_dir)
                return false;
        (void)pthread_mutex_lock(&n->lock);
        bool awaited = is_awaited(n, name, 0, 0);
        (void)pthread_mutex_unlock(&n->lock);
        return awaited;
}

bool fuse_replay_is_overtaken(struct fuse_edge *e, const struct change_set *changes) {
        struct notify *n = e->notify;
        bool overtaken = false;
        for (size_t i = 0; i < changes->n && !overtaken; i++) {
                const struct change *c = &changes->items[i];
                if (c->kind != CHANGE_ENTRY_ADD || !c->is_dir)
                        continue;
                (void)pthread_mutex_lock(&n->lock);
                overtaken = first_move(n, c->ino) != NULL;
                (void)pthread_mutex_unlock(&n->lock);
        }
        return overtaken;
}

struct old_name {
        uint64_t dir; /* 0: none */
        char text[LIMIT_NAME + 1];
};

static void keep_name(void *ctx, struct dentry_name name, struct dentry_value value) {
        struct old_name *old = ctx;
        (void)value;
        old->dir = name.dir;
        memcpy(old->text, name.text, name.len);
        old->text[name.len] = '\0';
}

static bool find_old_name(struct fuse_edge *e, uint64_t ino, uint64_t *ret_dir,
                          char ret_name[LIMIT_NAME + 1]) {
        struct notify *n = e->notify;
        struct old_name old = {0};
        dentries_old_name(e->dentries, ino, keep_name, &old);
        (void)pthread_mutex_lock(&n->lock);
        const struct task *t = old.dir == 0 ? first_move(n, ino) : NULL;
        if (t)
                keep_name(&old, task_name(t), (struct dentry_value){0});
        (void)pthread_mutex_unlock(&n->lock);
        if (old.dir == 0)
                return false;
        *ret_dir = old.dir;
        memcpy(ret_name, old.text, sizeof(old.text));
        return true;
}

bool fuse_replay_old_name(struct fuse_edge *e, uint64_t ino, uint64_t *ret_dir,
                          char ret_name[LIMIT_NAME + 1]) {
        moved_wait_for_tasks(e, ino);
        return find_old_name(e, ino, ret_dir, ret_name);
}

/* Old and new names together can form a cycle, which the limit on the length ends. */
char *moved_old_path(struct fuse_edge *e, uint64_t ino) {
        g_autoptr(GString) path = g_string_new(NULL);
        char name[LIMIT_NAME + 1];
        bool moved = false;

        for (uint64_t dir = 0; ino != INO_ROOT; ino = dir) {
                if (find_old_name(e, ino, &dir, name))
                        moved = true;
                else if (fs_name_of(e->config.fs, ino, &dir, name) < 0)
                        return NULL;
                g_string_prepend(path, name);
                g_string_prepend_c(path, '/');
                if (path->len >= LIMIT_PATH)
                        return NULL;
        }
        return moved ? g_strdup(path->str) : NULL;
}

uint64_t fuse_replay_path_version(struct fuse_edge *e) {
        return dentries_directory_renamed(e->dentries);
}
