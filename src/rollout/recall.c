/* recall.c: see recall.h. */
#include "rollout/recall.h"

#include "mounted/mounted.h"

#include <fcntl.h>
#include <string.h>

struct recall_inode {
        struct statx st; /* its inode number is the key */
        struct recalled recalled;
        bool was_asked;
};

static void inode_free(void *inode) {
        struct recalled *x = &((struct recall_inode *)inode)->recalled;

        g_free((void *)(uintptr_t)x->node.xattrs);
        g_clear_pointer(&x->entries, g_ptr_array_unref);
        g_free(inode);
}

void recall_done(struct recall *r) {
        g_clear_pointer(&r->inodes, g_hash_table_unref);
}

static bool same_time(struct statx_timestamp a, struct statx_timestamp b) {
        return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool is_unchanged(const struct statx *a, const struct statx *b) {
        return same_time(a->stx_ctime, b->stx_ctime) && same_time(a->stx_mtime, b->stx_mtime) &&
               a->stx_size == b->stx_size && a->stx_mode == b->stx_mode &&
               a->stx_uid == b->stx_uid && a->stx_gid == b->stx_gid &&
               a->stx_mnt_id == b->stx_mnt_id;
}

static struct recall_inode *find(const struct recall *r, const struct statx *st) {
        if (!r || !r->inodes || st->stx_mode == 0)
                return nullptr;
        struct recall_inode *x = g_hash_table_lookup(r->inodes, &st->stx_ino);
        if (!x || !is_unchanged(&x->st, st))
                return nullptr;
        return x;
}

const struct recalled *recall_find(const struct recall *r, const struct statx *st) {
        const struct recall_inode *x = find(r, st);

        return x ? &x->recalled : nullptr;
}

/* Virtual files are listed too. NULL after an error. */
static GPtrArray *list(int parent, const char *name, const struct statx *st) {
        cleanup_fd int fd = inode_open(parent, name, O_PATH | O_DIRECTORY,
                                       (struct inode_id){.ino = st->stx_ino, .uid = st->stx_uid});
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = fd, .sorted = true, .foreign = true};

        if (fd < 0 || mounted_walk_enter(&walk, "/") < 0)
                return nullptr;
        GPtrArray *entries = g_ptr_array_new_with_free_func(free);
        while (walk.todo.length > 0)
                g_ptr_array_add(entries, g_queue_pop_head(&walk.todo));
        return entries;
}

static errint_t add(struct recall *r, int parent, const char *name, const struct statx *st,
                    struct recall_inode **ret) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};
        const errint_t error = mounted_read_at(parent, name, &now);

        if (error < 0 || now.node.mode == 0)
                return error ?: -ENOENT;
        struct recall_inode *x = g_new(struct recall_inode, 1);
        *x = (struct recall_inode){.st = *st,
                                   .recalled = {.node = now.node,
                                                .state = txn_node_state(&now.node),
                                                .digest = target_digest_of(now.node.content)}};
        x->recalled.node.content = nullptr;
        now.node.xattrs = nullptr;
        if (now.ino != st->stx_ino) /* it was replaced meanwhile, so this must never be found */
                x->st.stx_mode = 0;
        if (!r->inodes)
                r->inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, nullptr, inode_free);
        (void)g_hash_table_replace(r->inodes, &x->st.stx_ino, x);
        *ret = x;
        return 0;
}

errint_t recall_read(struct recall *r, int parent, const char *name, const struct statx *st,
                     const struct recalled **ret) {
        struct recall_inode *x = find(r, st);
        const errint_t error = x ? 0 : add(r, parent, name, st, &x);

        if (error < 0)
                return error;
        if (S_ISDIR(x->st.stx_mode) && !x->recalled.entries)
                x->recalled.entries = list(parent, name, st);
        x->was_asked = true;
        *ret = &x->recalled;
        return 0;
}

static gboolean is_unused(void *, void *inode, void *) {
        struct recall_inode *x = inode;
        const bool was_asked = x->was_asked;

        x->was_asked = false;
        return !was_asked;
}

void recall_sweep(struct recall *r) {
        if (r->inodes)
                (void)g_hash_table_foreach_remove(r->inodes, is_unused, nullptr);
}

static gboolean is_directory(void *, void *inode, void *) {
        return S_ISDIR(((const struct recall_inode *)inode)->st.stx_mode);
}

void recall_forget_directories(struct recall *r) {
        if (r->inodes)
                (void)g_hash_table_foreach_remove(r->inodes, is_directory, nullptr);
}
