/* path_use.c: see path_use.h. */
#include "path_use.h"

#include "base/hold.h"
#include "internal.h"
#include "lock/lock_request.h"

struct path_use {
        struct fs *fs;
        uint64_t inos[2];
        uint64_t serial;
        bool confirmed;
        bool moved;     /* another node has changed the path */
        uint64_t epoch; /* if so: the only one in which it may take effect; 0: none */
        struct fence *fence;
        GList link; /* while it is not confirmed */
};

struct path_uses {
        pthread_mutex_t lock;    /* guards the rest, and the uses */
        GQueue waiting;          /* the uses that are not confirmed, by serial */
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
                if (u->moved ? u->epoch == now.epoch : now.early & EARLY_ELSEWHERE)
                        return u->serial;
        }
        return 0;
}

void path_uses_tick(struct fs *fs, uint64_t now_ms) {
        static const struct fs_caller nobody;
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
                flight_go(flight_new(fs, NULL, &nobody, OP_NOTHING, NULL));
        else if (oldest != 0)
                confirm_soon(fs);
}

/* --- uses */

struct path_use *path_use_new(struct fs *fs, uint64_t ino, uint64_t other) {
        struct path_uses *t = fs->path_uses;
        struct path_use *u = NULL;

        if (!fs_can_lag(fs))
                return NULL;
        /* The state's lock keeps a removal from coming between the look and the listing. */
        if (!tree_is_orphan(shared_state_read(fs->config.state)->tree, ino)) {
                u = NEW(struct path_use);
                HOLD(&t->lock);
                *u = (struct path_use){
                        .fs = fs, .inos = {ino, other}, .serial = ++t->serial, .link.data = u};
                g_queue_push_tail_link(&t->waiting, &u->link);
        }
        shared_state_done_read(fs->config.state);
        if (u && (fs_standing(fs).early & EARLY_ELSEWHERE))
                confirm_soon(fs);
        return u;
}

/* The lock is held. */
static void confirm(struct path_use *u, bool valid) {
        if (!u->confirmed)
                g_queue_unlink(&u->fs->path_uses->waiting, &u->link);
        u->confirmed = true;
        u->moved = u->moved && !valid;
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

static bool may_be_behind(struct fs_standing now) {
        return now.epoch == 0 || (now.early & EARLY_ELSEWHERE);
}

bool path_use_may_be_later(struct path_use *u) {
        if (!u)
                return false;
        HOLD(&u->fs->path_uses->lock);
        return !u->confirmed && may_be_behind(fs_standing(u->fs));
}

bool path_is_stale(struct fs *fs, uint64_t ino, bool to_open) {
        if (!fs_can_lag(fs) || !may_be_behind(fs_standing(fs)))
                return false;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        bool stale = n ? node_is_unlinked(n, t) : tree_is_orphan(t, ino);
        if (stale && n) {
                HOLD(&n->lock);
                stale = to_open ? !n->removed_here && !n->tmpfile : n->open == 0;
        }
        shared_state_done_read(fs->config.state);
        return stale;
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

/* True if a use was affected. A transaction, which has steps, is never answered early. */
static bool follow(struct fs *fs, const struct tree *tree, const struct change_set *changes) {
        const struct fs_standing now = fs_standing(fs);
        const bool early = (now.early & EARLY_ELSEWHERE) && changes->n_steps == 0;
        bool any = false;

        HOLD(&fs->path_uses->lock);
        for (const GList *l = fs->path_uses->waiting.head; l; l = l->next) {
                for (const struct change *c = changes->items; c < changes->items + changes->n;
                     c++) {
                        if (!change_takes_name(c) || !is_affected(l->data, tree, c))
                                continue;
                        set_moved(l->data, early && c->kind == CHANGE_INODE_GONE ? 0 : now.epoch);
                        any = true;
                }
        }
        return any;
}

void path_uses_changed(struct fs *fs, const struct change_set *changes) {
        if (!fs_can_lag(fs) || changes->n == 0 || changes->origin == self(fs, 0).node)
                return;
        const bool any = follow(fs, shared_state_read(fs->config.state)->tree, changes);
        shared_state_done_read(fs->config.state);
        if (any)
                confirm_soon(fs);
}

void path_uses_replaced(struct fs *fs, const struct tree *old) {
        HOLD(&fs->path_uses->lock);
        for (const GList *l = fs->path_uses->waiting.head; l; l = l->next) {
                struct path_use *u = l->data;
                for (size_t i = 0; i < ARRAY_LEN(u->inos); i++)
                        if (history_has_other_path(fs, old, u->inos[i]))
                                set_moved(u, 0);
        }
}
