/* name_now.c: what a name leads to, for a replay at the kernel edge. */
#include "internal.h"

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
