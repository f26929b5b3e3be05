/* dirs.c: open directories; what a name leads to, for a replay at the kernel edge. */
#include "internal.h"
#include "virtual/virtual_root.h"

void fs_opendir(struct fs *fs, const struct fs_caller *c, uint64_t ino, struct fs_reply *r) {
        struct attr a;
        struct handle *h = NULL;
        if (fs_is_virtual(ino)) {
                if (!virtual_is_dir(ino)) {
                        r->ops->err(r, -ENOTDIR);
                        return;
                }
                h = handle_new(node_get(fs, ino), HANDLE_VIRTUAL, 0, c);
        } else {
                const struct state *s = shared_state_read(fs->config.state);
                errint_t error = tree_getattr(s->tree, ino, &a);
                shared_state_done_read(fs->config.state);
                error = error < 0 ? -ESTALE : S_ISDIR(a.mode) ? 0 : -ENOTDIR;
                if (error == 0 && fs_lacks_tree(fs)) /* many programs take a failed readdir for the end */
                        error = -EIO;
                if (error == 0)
                        error = unlinked_admit_open(fs, c->uid, false);
                CLEANUP(node_unrefp) struct node *n = error == 0 ? node_get(fs, ino) : NULL;
                if (error == 0)
                        error = node_open(n);
                if (error < 0) {
                        r->ops->err(r, error == -ENOENT ? -ESTALE : error);
                        return;
                }
                h = handle_new(steal_pointer(&n), HANDLE_DIR, 0, c);
        }
        struct fs_open_out out = handle_out(h);
        out.direct_io = false; /* means nothing here */
        r->ops->open(r, &out);
}

void fs_releasedir(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_reply *r) {
        (void)fs;
        (void)ino;
        handle_unref(handle_of(fh));
        r->ops->err(r, 0);
}

struct listing {
        struct fs *fs;
        const struct tree *tree;
        fs_fill_fn fill;
        void *ctx;
        uint64_t dir;
        bool plus, root, full;
};

static bool list_one(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct listing *l = ctx;
        bool dots = name[0] == '.' && (len == 1 || (len == 2 && name[1] == '.'));
        struct fs_entry e = {.ino = dots ? 0 : ino, .cacheable = !temp_clashes(l->fs, l->tree, ino)};
        if (l->root && len == strlen(FS_VIRTUAL_DIR) && memcmp(name, FS_VIRTUAL_DIR, len) == 0)
                return true; /* cannot be made through this layer; hidden if it came some other way */
        if (l->root && root_file_named(l->fs, name, len) != 0)
                return true;
        if (!l->plus)
                return l->fill(l->ctx, name, len, cookie, mode, NULL, ino);
        if (attr_of(l->fs, l->tree, ino, &e.attr) < 0)
                return true;
        e.seq = e.attr.change_seq;
        return l->fill(l->ctx, name, len, cookie, mode, &e, ino);
}

static bool list_temporary(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct listing *l = ctx;
        l->full = !list_one(ctx, cookie, name, len, ino, mode);
        return !l->full;
}

static bool list_unless_hidden(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino, uint32_t mode) {
        struct listing *l = ctx;
        l->full = temp_lookup(l->fs, l->tree, l->dir, name, len) == 0 && !list_one(ctx, cookie, name, len, ino, mode);
        return !l->full;
}

errint_t fs_readdir(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx) {
        (void)fh;
        fs_count(fs, METRIC_READDIRS, 1);
        if (fs_is_virtual(ino))
                return virtual_readdir(fs, ino, offset, plus, fill, ctx);
        const struct state *s = shared_state_read(fs->config.state);
        struct listing l = {.fs = fs, .tree = s->tree, .fill = fill, .ctx = ctx, .dir = ino, .plus = plus, .root = ino == INO_ROOT};
        errint_t r = fs_lacks_tree(fs) ? -EIO : tree_readdir(s->tree, ino, offset, list_unless_hidden, &l);
        if (r == 0 && !l.full)
                temp_readdir(fs, s->tree, ino, offset, list_temporary, &l);
        shared_state_done_read(fs->config.state);
        if (r == 0 && !l.full && l.root)
                root_files_list(fs, offset, plus, fill, ctx);
        return r;
}

static void finish_barrier(struct gate *g, errint_t error) {
        reply_err(gate_take_reply(g), error);
}

/* fsync of any directory is the full barrier: all that is gathered, of all files, then everything onto the medium. */
void fs_fsyncdir(struct fs *fs, uint64_t ino, struct fs_reply *r) {
        struct gate *g = gate_new(fs, r, finish_barrier);
        g->ino = ino;
        g->barrier = true;
        flush_all_behind(fs, g);
        gate_pass(g);
}

uint64_t fs_name_now(struct fs *fs, uint64_t dir, const char *name, size_t len, bool *ret_is_dir, bool *ret_is_open) {
        uint64_t ino = 0;
        struct attr a;
        const struct state *s = shared_state_read(fs->config.state);
        bool found = tree_lookup(s->tree, dir, name, len, &ino) == 0 && tree_getattr(s->tree, ino, &a) == 0;
        shared_state_done_read(fs->config.state);
        if (!found)
                return 0;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);
        *ret_is_dir = S_ISDIR(a.mode);
        *ret_is_open = false;
        if (n) {
                (void)pthread_mutex_lock(&n->lock);
                *ret_is_open = n->open > 0;
                (void)pthread_mutex_unlock(&n->lock);
        }
        return ino;
}

bool fs_is_open_file(struct fs *fs, uint64_t ino) {
        CLEANUP(node_unrefp) struct node *n = node_find(fs, ino);
        struct fs_entry e;
        if (!n || fs_is_virtual(ino) || fs_is_gone(fs, ino))
                return false;
        (void)pthread_mutex_lock(&n->lock);
        bool open = n->open > 0;
        (void)pthread_mutex_unlock(&n->lock);
        return open && entry_of(fs, ino, &e) == 0 && S_ISREG(e.attr.mode);
}

void fs_each_open_file(struct fs *fs, void (*fn)(void *ctx, uint64_t ino), void *ctx) {
        g_autoptr(GPtrArray) all = node_all(fs);
        for (guint i = 0; i < all->len; i++) {
                const struct node *n = g_ptr_array_index(all, i);
                if (fs_is_open_file(fs, n->ino))
                        fn(ctx, n->ino);
        }
}

bool fs_is_linked(struct fs *fs, uint64_t ino) {
        struct attr a;
        const struct state *s = shared_state_read(fs->config.state);
        bool linked = tree_getattr(s->tree, ino, &a) == 0 && !tree_is_orphan(s->tree, ino);
        shared_state_done_read(fs->config.state);
        return linked;
}

errint_t fs_path_now(struct fs *fs, uint64_t ino, char *ret_path, size_t size) {
        const struct state *s = shared_state_read(fs->config.state);
        errint_t error = tree_path(s->tree, ino, ret_path, size);
        shared_state_done_read(fs->config.state);
        return error;
}

errint_t fs_name_of(struct fs *fs, uint64_t ino, uint64_t *ret_dir, char ret_name[LIMIT_NAME + 1]) {
        errint_t error = tree_name(shared_state_read(fs->config.state)->tree, ino, ret_dir, ret_name);
        shared_state_done_read(fs->config.state);
        return error;
}
