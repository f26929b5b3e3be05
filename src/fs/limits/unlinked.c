/* unlinked.c: see unlinked.h. */
#include "internal.h"

#include <malloc.h>

#define ORPHAN_OVERHEAD KIB /* the inode, its node and a handle */
#define TRIM_MIN        MIB

struct unlinked_holder {
        uint32_t uid;
        unsigned handles; /* 0: wrote through another user's handle */
};

/* Holds one pin in the tree. */
struct kept {
        uint64_t ino;
        struct budget *budget;
        uint32_t uid;
        uint64_t bytes;       /* charged to uid; 0 while the file is open */
        uint64_t checkpoints; /* their number when the file was removed */
};

struct unlinked {
        GHashTable *kept;        /* by inode number; protected by the state's lock */
        _Atomic unsigned n_kept; /* read without it */
        uint64_t untrimmed;      /* bytes, see needs_trim(); protected by the state's lock */
};

static struct budget_pool pool_of(const struct tree *t, enum budget_kind kind) {
        uint64_t file = MAX_OF(tree_settings(t)->file_size_max, LIMIT_FILE_SIZE_DEFAULT);
        return (struct budget_pool){.kind = kind, .size = LIMIT_UNLINKED_POOL_FILES * file};
}

/* --- open files */

static struct unlinked_holder *holder_find(const struct node *n, uint32_t uid) {
        for (size_t i = 0; i < n->holders.n; i++)
                if (n->holders.users[i].uid == uid)
                        return &n->holders.users[i];
        return NULL;
}

static struct unlinked_holder *holder_get(struct node *n, uint32_t uid) {
        struct holders *h = &n->holders;
        struct unlinked_holder *user = holder_find(n, uid);
        if (user)
                return user;
        h->users = xrealloc(h->users, (h->n + 1) * sizeof(*h->users));
        h->users[h->n] = (struct unlinked_holder){.uid = uid};
        budget_adjust(n->fs->budget, BUDGET_UNLINKED, uid, 0, h->bytes);
        return &h->users[h->n++];
}

static void holder_remove(struct node *n, struct unlinked_holder *user) {
        budget_adjust(n->fs->budget, BUDGET_UNLINKED, user->uid, n->holders.bytes, 0);
        *user = n->holders.users[--n->holders.n];
}

void unlinked_hold(struct node *n, uint32_t uid) {
        holder_get(n, uid)->handles++;
        n->holders.handles++;
}

void unlinked_release(struct node *n, uint32_t uid) {
        struct holders *h = &n->holders;
        struct unlinked_holder *user = holder_find(n, uid);
        PRE(user && user->handles > 0);
        if (--user->handles == 0)
                holder_remove(n, user);
        if (--h->handles > 0)
                return;
        while (h->n > 0)
                holder_remove(n, h->users);
        free(steal_pointer(&h->users));
}

static void charge(struct node *n, uint64_t content, uint64_t metadata) {
        struct holders *h = &n->holders;
        for (size_t i = 0; i < h->n; i++)
                budget_adjust(n->fs->budget, BUDGET_UNLINKED, h->users[i].uid, h->bytes,
                              content + metadata);
        h->bytes = content + metadata;
        h->content = content;
}

void unlinked_discharge(struct node *n) {
        charge(n, 0, 0);
}

static void recharge(struct node *n, const struct tree *t) {
        struct orphan_usage u;
        if (node_is_unlinked(n, t) && tree_orphan_usage(t, n->ino, &u))
                charge(n, MAX_OF(u.content, gather_allocated(n)), ORPHAN_OVERHEAD + u.xattrs);
        else
                unlinked_discharge(n);
}

void unlinked_written(struct node *n, const struct tree *t, uint32_t uid) {
        uint64_t before = n->holders.bytes;
        recharge(n, t);
        if (uid != 0 && n->holders.handles > 0 && n->holders.bytes > before)
                (void)holder_get(n, uid);
}

/* By how many bytes the user is above the share. */
static uint64_t excess(struct fs *fs, const struct tree *t, uint32_t uid) {
        uint64_t used = uid == 0 ? 0 : budget_used(fs->budget, BUDGET_UNLINKED, uid);
        uint64_t share = budget_share(pool_of(t, BUDGET_UNLINKED));
        return used > share ? used - share : 0;
}

static bool has_room(struct fs *fs, const struct tree *t, uint32_t uid, uint64_t bytes) {
        return bytes <= budget_room(fs->budget, pool_of(t, BUDGET_UNLINKED), uid);
}

bool unlinked_may_grow(const struct node *n, const struct tree *t, uint32_t uid,
                       uint64_t allocated) {
        if (!node_is_unlinked(n, t))
                return excess(n->fs, t, uid) == 0;
        return allocated <= n->holders.content ||
               has_room(n->fs, t, uid, allocated - n->holders.content);
}

errint_t unlinked_admit_open(struct fs *fs, uint32_t uid, bool tmpfile) {
        if (uid == 0)
                return 0;
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        bool fits = tmpfile ? has_room(fs, t, uid, ORPHAN_OVERHEAD) : excess(fs, t, uid) == 0;
        shared_state_done_read(fs->config.state);
        return fits ? 0 : fs_refuse(fs, BUDGET_UNLINKED, uid);
}

errint_t unlinked_apply(struct fs *fs, struct tree *t, const struct op *op, struct op_result *ret) {
        uint32_t uid = op->caller.uid;
        if (op->kind != OP_SETXATTR) /* content was admitted when it was gathered */
                return tree_apply_orphan(t, op, ret);
        if (!has_room(fs, t, uid, op->setxattr.name.len + op->setxattr.len))
                return budget_refuse(fs->budget, BUDGET_UNLINKED, uid);
        return tree_apply_orphan(t, op, ret);
}

/* True if every user of the orphan is above the share by more than a whole tree. */
static bool must_revoke(const struct node *n, const struct tree *t) {
        const struct holders *h = &n->holders;
        if (!n->pinned || h->bytes == 0 || h->handles != n->open)
                return false;
        for (size_t i = 0; i < h->n; i++)
                if (excess(n->fs, t, h->users[i].uid) <= tree_settings(t)->tree_size_max)
                        return false;
        return h->n > 0;
}

/* --- files that the kernel knows */

static void kept_free(gpointer p) {
        struct kept *k = p;
        budget_adjust(k->budget, BUDGET_REFERENCED, k->uid, k->bytes, 0);
        free(k);
}

struct unlinked *unlinked_new(void) {
        struct unlinked *u = NEW(struct unlinked);
        u->kept = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, kept_free);
        return u;
}

bool unlinked_is_kept(const struct unlinked *u, uint64_t ino) {
        return g_hash_table_contains(u->kept, &ino);
}

void unlinked_clear(struct unlinked *u) {
        g_hash_table_remove_all(u->kept);
        atomic_store(&u->n_kept, 0);
}

void unlinked_free(struct unlinked *u) {
        if (!u)
                return;
        g_hash_table_destroy(u->kept); /* the pins end with the tree */
        free(u);
}

static void kept_add(struct fs *fs, uint64_t ino) {
        if (g_hash_table_contains(fs->unlinked->kept, &ino))
                return;
        struct kept *k = NEW(struct kept);
        *k = (struct kept){.ino = ino,
                           .budget = fs->budget,
                           .checkpoints = metric_get(fs->config.metrics, METRIC_CHECKPOINTS)};
        (void)g_hash_table_insert(fs->unlinked->kept, &k->ino, k);
        (void)atomic_fetch_add(&fs->unlinked->n_kept, 1);
}

static void kept_drop(struct unlinked *u, struct tree *t, uint64_t ino) {
        if (!g_hash_table_remove(u->kept, &ino))
                return;
        (void)atomic_fetch_sub(&u->n_kept, 1);
        tree_unpin(t, ino);
}

static void kept_review(struct fs *fs, struct tree *t, uint64_t ino, bool open) {
        struct kept *k = g_hash_table_lookup(fs->unlinked->kept, &ino);
        struct orphan_usage u;
        if (!k)
                return;
        budget_adjust(fs->budget, BUDGET_REFERENCED, k->uid, k->bytes, 0);
        k->bytes = 0;
        if (open || !tree_orphan_usage(t, ino, &u))
                return;
        struct budget_pool pool = pool_of(t, BUDGET_REFERENCED);
        uint64_t bytes = ORPHAN_OVERHEAD + u.content + u.xattrs;
        /* Any user can refer to root's files, so these need a bound too. */
        if (budget_used(fs->budget, pool.kind, u.uid) + bytes <= pool.size &&
            budget_take(fs->budget, pool, u.uid, bytes)) {
                k->uid = u.uid;
                k->bytes = bytes;
                return;
        }
        (void)budget_refuse(fs->budget, pool.kind, u.uid); /* there is no request to fail */
        kept_drop(fs->unlinked, t, ino);
}

/* --- both */

void unlinked_review(struct fs *fs, struct tree *t, uint64_t ino) {
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);
        bool open = false;
        if (n) {
                (void)pthread_mutex_lock(&n->lock);
                recharge(n, t);
                open = n->pinned;
                (void)pthread_mutex_unlock(&n->lock);
        }
        kept_review(fs, t, ino, open);
}

static void revoke_if_needed(struct node *n, struct tree *t) {
        (void)pthread_mutex_lock(&n->lock);
        bool needed = must_revoke(n, t);
        if (needed)
                (void)budget_refuse(n->fs->budget, BUDGET_UNLINKED, n->holders.users[0].uid);
        (void)pthread_mutex_unlock(&n->lock);
        if (!needed)
                return;
        node_gone(n);
        tree_unpin(t, n->ino);
        kept_drop(n->fs->unlinked, t, n->ino);
}

void unlinked_keep(struct fs *fs, struct tree *t, uint64_t ino) {
        if (backend_of(fs)->kernel_knows && !unlinked_is_kept(fs->unlinked, ino) &&
            tree_pin(t, ino) == 0)
                kept_add(fs, ino);
        unlinked_review(fs, t, ino);
}

void unlinked_removed(struct fs *fs, uint64_t ino) {
        struct tree *t = shared_state_write(fs->config.state)->tree;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);
        const struct fs_backend *b = backend_of(fs);
        bool pinned = b->kernel_knows && tree_is_orphan(t, ino); /* by its removal */
        if (pinned && !n && !unlinked_is_kept(fs->unlinked, ino) && !b->kernel_knows(b->ctx, ino)) {
                tree_unpin(t, ino);
                shared_state_done_write(fs->config.state);
                return;
        }
        if (pinned)
                kept_add(fs, ino);
        unlinked_review(fs, t, ino);
        if (n)
                revoke_if_needed(n, t);
        shared_state_done_write(fs->config.state);
        unlinked_forgotten(fs, ino);
        fs_log_refusals(fs);
}

/* A checkpoint returns free memory to the system, but not that of the files which the kernel
 * forgets after it. Counts such a file, before it is dropped. Trimming takes longer in a large
 * heap, so it is put off while the owner's kept files hold more than it would return. */
static bool needs_trim(struct fs *fs, uint64_t ino) {
        struct unlinked *u = fs->unlinked;
        const struct kept *k = g_hash_table_lookup(u->kept, &ino);
        if (!k || k->checkpoints == metric_get(fs->config.metrics, METRIC_CHECKPOINTS))
                return false;
        u->untrimmed += k->bytes;
        uint64_t still_kept = budget_used(fs->budget, BUDGET_REFERENCED, k->uid) - k->bytes;
        if (u->untrimmed < MAX_OF(still_kept, TRIM_MIN))
                return false;
        u->untrimmed = 0;
        return true;
}

/* Called after the removal and after the kernel's FORGET; the later call drops the inode. */
void unlinked_forgotten(struct fs *fs, uint64_t ino) {
        const struct fs_backend *b = backend_of(fs);
        if (atomic_load(&fs->unlinked->n_kept) == 0)
                return;
        (void)shared_state_read(fs->config.state);
        bool kept = g_hash_table_contains(fs->unlinked->kept, &ino);
        shared_state_done_read(fs->config.state);
        if (!kept || b->kernel_knows(b->ctx, ino))
                return;
        struct tree *t = shared_state_write(fs->config.state)->tree;
        bool trim = needs_trim(fs, ino);
        kept_drop(fs->unlinked, t, ino);
        shared_state_done_write(fs->config.state);
        if (trim)
                (void)malloc_trim(0);
}
