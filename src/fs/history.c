/* history.c: another history is taken over. What is open lives on in it; what it may have given another meaning to is gone.
 *
 * A number that a lost history gave to a file may be another file's now. The kernel knows inodes by it: of one that it had, nothing is
 * asked rightly until it has seen the present one, which another generation tells apart; by then it has dropped the old one. */
#include "call/recent.h"
#include "internal.h"
#include "lock/rule_locks.h"

#include "core/sparse.h"

struct copy {
        struct tree *to;
        uint64_t ino;
        struct timestamp time;
        errint_t error;
};
static bool copy_xattr(void *ctx, const char *name, size_t len, const uint8_t *value, size_t value_len) {
        struct copy *c = ctx;
        struct op op = {.kind = OP_SETXATTR, .time = c->time};
        struct op_result r = {0};
        op.setxattr.ino = c->ino;
        op.setxattr.name = (struct op_name){name, len};
        op.setxattr.value = value;
        op.setxattr.len = value_len;
        c->error = tree_apply_orphan(c->to, &op, &r);
        return c->error == 0;
}
static errint_t orphan_xattrs(struct tree *to, const struct tree *from, const struct attr *a) {
        struct copy c = {.to = to, .ino = a->ino, .time = a->ctime};
        errint_t r = tree_xattr_each(from, a->ino, copy_xattr, &c);
        return r < 0 ? r : c.error;
}

/* The content as an edit of nothing; the bytes are copied once, in memory. */
static errint_t orphan_content(struct tree *to, const struct attr *a, struct blob *content) {
        CLEANUP(sparse_done) struct sparse x = {0};
        struct op op = {.kind = OP_WRITE, .time = a->mtime};
        struct op_result r = {0};
        if (blob_size(content) == 0)
                return 0;
        if (sparse_from_blob(content, &x) < 0)
                return -ENOMEM;
        op.write.ino = a->ino;
        op.write.flags = WRITE_NO_MTIME;
        op.write.size = blob_size(content);
        op.write.extents = x.extents;
        op.write.n_extents = x.n_extents;
        op.payload = (struct op_payload){.raw_len = x.len, .data = x.data, .len = x.len};
        errint_t error = tree_apply_orphan(to, &op, &r);
        return error < 0 ? error : r.error;
}

/* A file that the new history does not know goes on for those who have it open, like one that was unlinked. */
static errint_t keep_orphan(struct tree *to, const struct tree *from, uint64_t ino) {
        struct attr a;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        errint_t r = tree_getattr(from, ino, &a);
        if (r == 0)
                r = tree_content(from, ino, &content); /* not of directories: they are empty then */
        if (r == 0)
                r = tree_orphan_new(to, &a);
        if (r < 0)
                return r;
        r = orphan_content(to, &a, content);
        if (r == 0)
                r = orphan_xattrs(to, from, &a);
        if (r < 0)
                tree_unpin(to, ino);
        return r;
}

/* --- numbers that may be another file's */

void history_init(struct fs *fs) {
        (void)pthread_mutex_init(&fs->gone.lock, NULL);
        fs->gone.inodes = g_hash_table_new(g_direct_hash, g_direct_equal);
}

void history_done(struct fs *fs) {
        g_hash_table_destroy(fs->gone.inodes);
        free(fs->gone.ranges);
        (void)pthread_mutex_destroy(&fs->gone.lock);
}

bool fs_is_gone(struct fs *fs, uint64_t ino) {
        if (atomic_load_explicit(&fs->gone.n_inodes, memory_order_acquire) == 0)
                return false;
        (void)pthread_mutex_lock(&fs->gone.lock);
        bool gone = g_hash_table_contains(fs->gone.inodes, (gconstpointer)(uintptr_t)ino);
        (void)pthread_mutex_unlock(&fs->gone.lock);
        return gone;
}

uint64_t fs_generation(struct fs *fs, uint64_t ino) {
        uint64_t generation = 0;
        if (atomic_load_explicit(&fs->gone.n_ranges, memory_order_acquire) == 0)
                return 0;
        (void)pthread_mutex_lock(&fs->gone.lock);
        for (unsigned i = 0; i < fs->gone.n_ranges; i++)
                generation += ino >= fs->gone.ranges[i].first && ino < fs->gone.ranges[i].end;
        gpointer record = NULL;
        if (g_hash_table_steal_extended(fs->gone.inodes, (gconstpointer)(uintptr_t)ino, NULL, &record))
                (void)atomic_fetch_sub(&fs->gone.n_inodes, 1);
        (void)pthread_mutex_unlock(&fs->gone.lock);
        crash_remove(fs->config.crash_table, record);
        return generation;
}

static void range_is_gone(struct fs *fs, uint64_t first, uint64_t end) {
        (void)crash_add(fs->config.crash_table, CRASH_GONE_RANGE, 2, &(struct crash_item){.words = {first, end}}); /* stays to the end */
        (void)pthread_mutex_lock(&fs->gone.lock);
        unsigned n = fs->gone.n_ranges;
        fs->gone.ranges = xrealloc(fs->gone.ranges, (n + 1) * sizeof(*fs->gone.ranges));
        fs->gone.ranges[n].first = first;
        fs->gone.ranges[n].end = end;
        atomic_store_explicit(&fs->gone.n_ranges, n + 1, memory_order_release);
        (void)pthread_mutex_unlock(&fs->gone.lock);
}

/* It was asked whether the kernel knows it: not under the lock. */
static void inode_is_gone(struct fs *fs, uint64_t ino) {
        if (fs_is_gone(fs, ino))
                return;
        struct crash_record *record = crash_add(fs->config.crash_table, CRASH_GONE_INODE, 1, &(struct crash_item){.words = {ino}});
        (void)pthread_mutex_lock(&fs->gone.lock);
        if (g_hash_table_insert(fs->gone.inodes, (gpointer)(uintptr_t)ino, record))
                (void)atomic_fetch_add_explicit(&fs->gone.n_inodes, 1, memory_order_release);
        (void)pthread_mutex_unlock(&fs->gone.lock);
}

void history_save(struct fs *fs, struct enc *e) {
        GHashTableIter iter;
        gpointer ino = NULL;
        enc_varint(e, fs->gone.n_ranges);
        for (unsigned i = 0; i < fs->gone.n_ranges; i++) {
                enc_varint(e, fs->gone.ranges[i].first);
                enc_varint(e, fs->gone.ranges[i].end);
        }
        enc_varint(e, g_hash_table_size(fs->gone.inodes));
        g_hash_table_iter_init(&iter, fs->gone.inodes);
        while (g_hash_table_iter_next(&iter, &ino, NULL))
                enc_varint(e, (uintptr_t)ino);
}

void history_load(struct fs *fs, struct dec *d) {
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--) {
                uint64_t first = dec_varint(d);
                range_is_gone(fs, first, dec_varint(d));
        }
        for (uint64_t left = dec_varint(d); left > 0 && !d->err; left--)
                inode_is_gone(fs, dec_varint(d));
}

/* The kernel may have learned of an inode whose operation had not reached the log. */
void history_recover(struct fs *fs, const struct crash_view *v, uint64_t lost_ino) {
        struct crash_item item;
        struct tree_usage usage;
        uint64_t end = 0;
        tree_usage(shared_state_read(fs->config.state)->tree, &usage);
        shared_state_done_read(fs->config.state);
        lost_ino = MIN_OF(lost_ino, usage.next_ino);
        for (size_t at = 0; crash_next(v, CRASH_GONE_RANGE, &at, &item);)
                range_is_gone(fs, item.words[0], item.words[1]);
        for (size_t at = 0; crash_next(v, CRASH_GONE_INODE, &at, &item);)
                inode_is_gone(fs, item.words[0]);
        for (size_t at = 0; crash_next(v, CRASH_INODE, &at, &item);) {
                if (item.words[0] < lost_ino || fs_is_virtual(item.words[0]))
                        continue;
                inode_is_gone(fs, item.words[0]);
                end = MAX_OF(end, item.words[0] + 1);
        }
        if (end != 0)
                range_is_gone(fs, lost_ino, end);
}

static void carry_over(struct node *n, struct tree *now, const struct tree *from, uint64_t lost_ino) {
        if (n->ino >= lost_ino && !fs_is_virtual(n->ino)) {
                node_gone(n);
                return;
        }
        (void)pthread_mutex_lock(&n->lock);
        if (n->pinned && now != from)
                n->pinned = tree_pin(now, n->ino) == 0 || keep_orphan(now, from, n->ino) == 0;
        if (!tree_is_orphan(now, n->ino)) /* the undo was discarded */
                free(atomic_exchange(&n->revoked, NULL));
        (void)pthread_mutex_unlock(&n->lock);
        unlinked_review(n->fs, now, n->ino);
}

bool history_has_other_path(struct fs *fs, const struct tree *old, uint64_t ino) {
        char before[LIMIT_PATH], after[LIMIT_PATH];
        struct attr a;
        if (tree_getattr(old, ino, &a) < 0)
                return false;
        return tree_path(old, ino, before, sizeof(before)) < 0 || tree_path(fs->config.state->state.tree, ino, after, sizeof(after)) < 0 ||
               strcmp(before, after) != 0;
}

void fs_replaced(struct fs *fs, struct state *old, uint64_t lost_ino) {
        fs->base = fs->config.state->state.pos;
        (void)atomic_fetch_add(&fs->takeovers, 1);
        struct tree *now = fs->config.state->state.tree;
        if (backend_of(fs)->kernel_knows)
                tree_keep_removed(now);
        unlinked_clear(fs->unlinked);
        allocations_clear(fs->allocations);
        if (backend_of(fs)->kernel_knows)
                past_follow(fs, now);
        lost_ino = temp_first_lost(fs, now, lost_ino);
        GPtrArray *all = node_all(fs);
        for (guint i = 0; i < all->len; i++)
                carry_over(g_ptr_array_index(all, i), now, old->tree, lost_ino);
        g_ptr_array_unref(all);
        temp_replaced(fs, now, lost_ino);
        struct tree_usage had;
        tree_usage(old->tree, &had);
        if (lost_ino < had.next_ino)
                range_is_gone(fs, lost_ino, had.next_ino);
        for (uint64_t ino = lost_ino; ino < had.next_ino && backend_of(fs)->kernel_knows; ino++)
                if (backend_of(fs)->kernel_knows(backend_of(fs)->ctx, ino))
                        inode_is_gone(fs, ino);
        locks_replaced(fs, old);
        incomplete_replaced(fs, old->tree, lost_ino);
        recent_replaced(fs->recent, old->tree, now, fs_now_ms(fs));
        path_uses_replaced(fs, old->tree, lost_ino);
        sequences_replaced(fs, &fs->config.state->state, old->tree);
        rule_locks_restart(fs, fs->base.seq);
}
