/* path_use.c: see path_use.h. */
#include "path_use.h"

#include "base/hold.h"
#include "internal.h"
#include "lock/lock_request.h"

struct path_use {
        struct fs *fs;
        uint64_t inos[2];
        uint64_t serial;
        char *path; /* of the first inode, if that is a regular file */
        uint32_t uid;
        bool strict, confirmed;
        bool moved;     /* another node has changed the path */
        uint64_t epoch; /* if so: the only one in which it may take effect; 0: none */
        struct fence *fence;
        GList link; /* while it is not confirmed, or stale */
};

struct path_uses {
        pthread_mutex_t lock;    /* guards the rest, and the uses */
        GQueue waiting;          /* the uses that are not confirmed, by serial */
        GQueue stale;            /* those that are, and have moved */
        _Atomic uint64_t serial; /* of the newest; also read without the lock */
        uint64_t due_ms;         /* when to ask for a confirmation; 0: never */
        uint64_t due_serial;     /* the newest use at the time that was set */
};

struct path_uses *path_uses_new(void) {
        struct path_uses *t = NEW(struct path_uses);

        (void)pthread_mutex_init(&t->lock, NULL);
        return t;
}

void path_uses_free(struct path_uses *t) {
        PRE(g_queue_is_empty(&t->waiting));
        (void)pthread_mutex_destroy(&t->lock);
        free(t);
}

/* --- asking for a confirmation */

/* Most uses are confirmed by their own operation long before the time is up. No lock is held. */
static void confirm_soon(struct fs *fs) {
        const struct fs_backend *b = backend_of(fs);
        struct path_uses *t = fs->path_uses;
        const uint64_t at_ms = b->monotonic_ms(b->ctx) + atomic_load(&fs->gather_ms);

        (void)pthread_mutex_lock(&t->lock);
        const bool is_first = t->due_ms == 0;
        if (is_first) {
                t->due_ms = at_ms;
                t->due_serial = t->serial;
        }
        (void)pthread_mutex_unlock(&t->lock);
        if (is_first)
                b->arm(b->ctx, at_ms);
}

/* The serial of the oldest use for which a confirmation matters, or 0. The lock is held. */
static uint64_t oldest_in_doubt(const struct path_uses *t, struct fs_standing now) {
        for (const GList *l = t->waiting.head; l && now.epoch != 0; l = l->next) {
                const struct path_use *u = l->data;
                if (u->moved ? u->epoch == now.epoch : u->strict || now.early & EARLY_ELSEWHERE)
                        return u->serial;
        }
        return 0;
}

struct question {
        struct fs *fs;
        uint64_t mark;
};

static void echoed(void *ctx, const struct op_result *result) {
        cleanup_free struct question *q = ctx;

        if (result->error == 0)
                path_uses_confirm(q->fs, q->mark, fs_standing(q->fs).epoch);
}

static void ask(struct fs *fs) {
        struct question *q = NEW(struct question);

        *q = (struct question){fs, path_uses_mark(fs)};
        backend_of(fs)->echo(backend_of(fs)->ctx, false, 0, echoed, q);
}

void path_uses_tick(struct fs *fs, uint64_t now_ms) {
        struct path_uses *t = fs->path_uses;

        (void)pthread_mutex_lock(&t->lock);
        const uint64_t due_ms = t->due_ms;
        const bool is_due = due_ms != 0 && due_ms <= now_ms;
        const uint64_t oldest = is_due ? oldest_in_doubt(t, fs_standing(fs)) : 0;
        const bool has_waited = oldest <= t->due_serial;
        if (is_due)
                t->due_ms = 0;
        (void)pthread_mutex_unlock(&t->lock);
        if (due_ms > now_ms)
                backend_of(fs)->arm(backend_of(fs)->ctx, due_ms);
        else if (oldest != 0 && has_waited)
                ask(fs);
        else if (oldest != 0)
                confirm_soon(fs);
}

/* --- uses */

static char *path_of_file(const struct tree *tree, uint64_t ino) {
        char path[LIMIT_PATH];
        struct attr a;

        if (tree_getattr(tree, ino, &a) < 0 || !S_ISREG(a.mode))
                return NULL;
        return tree_path(tree, ino, path, sizeof(path)) < 0 ? NULL : xstrdup(path);
}

static struct path_use *use_new(struct fs *fs, uint64_t ino, uint64_t other, uint32_t uid,
                                bool strict) {
        struct path_uses *t = fs->path_uses;
        struct path_use *u = NULL;

        if (!fs_can_lag(fs))
                return NULL;
        /* The state's lock keeps a removal from coming between the look and the listing. */
        const struct tree *tree = shared_state_read(fs->config.state)->tree;
        if (!tree_is_orphan(tree, ino)) {
                u = NEW(struct path_use);
                *u = (struct path_use){.fs = fs,
                                       .inos = {ino, other},
                                       .path = path_of_file(tree, ino),
                                       .uid = uid,
                                       .strict = strict,
                                       .link.data = u};
                HOLD(&t->lock);
                u->serial = ++t->serial;
                g_queue_push_tail_link(&t->waiting, &u->link);
        }
        shared_state_done_read(fs->config.state);
        return u;
}

struct path_use *path_use_of_call(struct fs *fs, uint64_t ino, uint64_t other, uint32_t uid) {
        return use_new(fs, ino, other, uid, true);
}

struct path_use *path_use_of_open(struct fs *fs, uint64_t ino, const struct fs_caller *c) {
        struct path_use *u = use_new(fs, ino, 0, c->uid, c->in_window);

        if (u && (c->in_window || fs_standing(fs).early & EARLY_ELSEWHERE))
                confirm_soon(fs);
        return u;
}

/* The lock is held. */
static void confirm(struct path_use *u, bool valid) {
        struct path_uses *t = u->fs->path_uses;

        if (!u->confirmed || u->moved)
                g_queue_unlink(u->confirmed ? &t->stale : &t->waiting, &u->link);
        u->confirmed = true;
        u->moved = u->moved && !valid;
        if (u->moved)
                g_queue_push_tail_link(&t->stale, &u->link);
        fence_unref(steal_pointer(&u->fence));
}

void path_use_succeeded(struct path_use *u) {
        if (!u)
                return;
        HOLD(&u->fs->path_uses->lock);
        confirm(u, true);
}

void path_use_free(struct path_use *u) {
        path_use_succeeded(u);
        if (u)
                free(u->path);
        free(u);
}

bool path_use_bind(struct path_use *u, struct fence *fence) {
        if (!u)
                return false;
        HOLD(&u->fs->path_uses->lock);
        if (u->moved)
                fence_limit(fence, u->epoch);
        fence_unref(u->fence);
        u->fence = u->confirmed ? NULL : fence_ref(fence);
        return u->moved || !u->confirmed;
}

bool path_use_may_be_later(struct path_use *u) {
        if (!u)
                return false;
        HOLD(&u->fs->path_uses->lock);
        return !u->confirmed && fs_standing(u->fs).epoch == 0;
}

static const char *stale_path_in(const GQueue *uses, uint64_t ino) {
        for (const GList *l = uses->head; l; l = l->next) {
                const struct path_use *u = l->data;
                if (u->moved && u->inos[0] == ino)
                        return u->path;
        }
        return NULL;
}

void fs_stale_path(struct fs *fs, uint64_t ino, char **path) {
        struct path_uses *t = fs->path_uses;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);

        HOLD(&t->lock);
        const char *meant = stale_path_in(&t->waiting, ino) ?: stale_path_in(&t->stale, ino);
        if (!meant && n)
                meant = atomic_load(&n->revoked);
        if (!meant)
                return;
        free(*path);
        *path = xstrdup(meant);
}

uint64_t path_uses_mark(struct fs *fs) {
        return atomic_load(&fs->path_uses->serial);
}

void path_uses_confirm(struct fs *fs, uint64_t mark, uint64_t epoch) {
        struct path_uses *t = fs->path_uses;
        struct path_use *u = NULL;

        HOLD(&t->lock);
        while ((u = g_queue_peek_head(&t->waiting)) && u->serial <= mark)
                confirm(u, u->epoch == epoch);
}

/* --- changes by other nodes; the table's lock and the state's are held */

static void set_moved(struct path_use *u, uint64_t epoch) {
        u->epoch = !u->moved || u->epoch == epoch ? epoch : 0;
        u->moved = true;
        fence_limit(u->fence, u->epoch);
}

static bool is_below(const struct tree *t, uint64_t ino, uint64_t dir) {
        char name[LIMIT_NAME + 1];

        while (ino != dir && ino != INO_ROOT)
                if (tree_name(t, ino, &ino, name) < 0)
                        return false;
        return ino == dir;
}

bool change_takes_name(const struct change *c) {
        return c->kind == CHANGE_ENTRY_DEL || c->kind == CHANGE_INODE_GONE;
}

bool change_affects_path(const struct tree *t, const struct change *c, uint64_t ino) {
        return c->is_dir ? is_below(t, ino, c->ino) : ino == c->ino;
}

static bool is_affected(const struct path_use *u, const struct tree *t, const struct change *c) {
        for (size_t i = 0; i < ARRAY_LEN(u->inos); i++)
                if (change_affects_path(t, c, u->inos[i]))
                        return true;
        return false;
}

/* Root and the present owner could give themselves any permission. */
static bool depends_on_rights(const struct path_use *u, const struct tree *t, uint64_t ino) {
        struct attr a;

        return u->uid != 0 && tree_getattr(t, ino, &a) == 0 && a.uid != u->uid;
}

static bool spoils(const struct path_use *u, const struct tree *t, const struct change *c,
                   bool missed) {
        const bool strict = missed && u->strict;

        if (change_takes_name(c))
                return (strict && c->is_symlink) || is_affected(u, t, c);
        return strict && c->rights && depends_on_rights(u, t, c->ino) && is_affected(u, t, c);
}

/* True if a use was affected. `epoch` 0: this node had missed the change. */
static bool follow(struct fs *fs, const struct tree *t, const struct change *c, uint64_t epoch) {
        bool any = false;

        for (const GList *l = fs->path_uses->waiting.head; l; l = l->next) {
                if (!spoils(l->data, t, c, epoch == 0))
                        continue;
                set_moved(l->data, epoch);
                any = true;
        }
        return any;
}

void path_uses_changed(struct fs *fs, const struct change_set *changes) {
        if (!fs_can_lag(fs) || changes->n == 0 || changes->origin == self(fs, 0).node)
                return;
        const struct tree *tree = shared_state_read(fs->config.state)->tree;
        const uint64_t epoch = fs_standing(fs).epoch;
        bool any = false;
        (void)pthread_mutex_lock(&fs->path_uses->lock);
        for (size_t i = 0; i < changes->n; i++)
                any |= follow(fs, tree, &changes->items[i], epoch);
        (void)pthread_mutex_unlock(&fs->path_uses->lock);
        shared_state_done_read(fs->config.state);
        if (any)
                confirm_soon(fs);
}

struct path_use_difference {
        struct fs *fs;
        uint64_t lost_ino; /* inodes from here on are this node's own */
};

static bool follow_difference(void *ctx, const struct tree_inode_state *inode) {
        const struct path_use_difference *d = ctx;
        const struct tree *now = d->fs->config.state->state.tree;
        const struct attr *old = &inode->attr;
        struct change c = {.kind = CHANGE_ATTR,
                           .ino = old->ino,
                           .is_dir = S_ISDIR(old->mode),
                           .is_symlink = S_ISLNK(old->mode)};
        struct attr a;

        if (tree_getattr(now, c.ino, &a) < 0)
                c.kind = CHANGE_INODE_GONE;
        else
                c.rights = a.mode != old->mode || a.uid != old->uid || a.gid != old->gid;
        if (c.ino < d->lost_ino && (c.rights || c.is_symlink))
                (void)follow(d->fs, now, &c, 0); /* stale uses need no confirmation */
        return true;
}

void path_uses_replaced(struct fs *fs, const struct tree *old, uint64_t lost_ino) {
        HOLD(&fs->path_uses->lock);
        tree_each_inode(old, 0, follow_difference, &(struct path_use_difference){fs, lost_ino});
        for (const GList *l = fs->path_uses->waiting.head; l; l = l->next) {
                struct path_use *u = l->data;
                for (size_t i = 0; i < ARRAY_LEN(u->inos); i++)
                        if (history_has_other_path(fs, old, u->inos[i]))
                                set_moved(u, 0);
        }
}
