/* quota.c: what gathered writes will add to what a user owns, so that a limit is met in write(2) already. Kept only while user_size_max is
 * set; how it stands in the end is decided when the operation is applied. */
#include "internal.h"

uint32_t quota_owner(const struct tree *t, const struct node *n) {
        struct attr a;
        if (tree_settings(t)->user_size_max == 0 || node_is_unlinked(n, t) || tree_getattr(t, n->ino, &a) < 0)
                return 0;
        return a.uid;
}

static uint64_t owed_by(const struct fs *fs, uint32_t uid) {
        return (uint64_t)(uintptr_t)g_hash_table_lookup(fs->owed, GUINT_TO_POINTER(uid));
}

static void owe(struct fs *fs, uint32_t uid, uint64_t bytes) {
        if (bytes > 0)
                (void)g_hash_table_insert(fs->owed, GUINT_TO_POINTER(uid), (gpointer)(uintptr_t)bytes);
        else
                (void)g_hash_table_remove(fs->owed, GUINT_TO_POINTER(uid));
}

void quota_charge(struct node *n, uint32_t owner, uint64_t bytes) {
        struct fs *fs = n->fs;
        if (owner == 0)
                bytes = 0;
        if (bytes != n->owed || (owner != n->owner && bytes > 0)) {
                (void)pthread_mutex_lock(&fs->owed_lock);
                owe(fs, n->owner, owed_by(fs, n->owner) - n->owed);
                owe(fs, owner, owed_by(fs, owner) + bytes);
                (void)pthread_mutex_unlock(&fs->owed_lock);
        }
        n->owner = owner;
        n->owed = bytes;
}

errint_t quota_room(struct fs *fs, const struct tree *t, uint32_t owner, const struct op_caller *c, uint64_t own, uint64_t more) {
        struct tree_user u;
        if (owner == 0 || c->uid == 0)
                return 0;
        tree_user(t, owner, &u);
        (void)pthread_mutex_lock(&fs->owed_lock);
        uint64_t others = owed_by(fs, owner) - own;
        (void)pthread_mutex_unlock(&fs->owed_lock);
        return u.bytes + others + more <= tree_settings(t)->user_size_max ? 0 : fs_limit(fs, "user_size_max", -EDQUOT);
}

errint_t quota_fits(struct fs *fs, const struct tree *t, const struct op *op) {
        struct tree_usage u;
        uint32_t owner = 0;
        uint64_t more = tree_room_needed(t, op, &owner);
        errint_t r = more > 0 && tree_settings(t)->user_size_max > 0 ? quota_room(fs, t, owner, &op->caller, 0, more) : 0;
        tree_usage(t, &u);
        if (r == 0 && more > 0 && u.bytes + atomic_load(&fs->growth) + more > u.bytes_max)
                r = fs_limit(fs, "tree_size_max", -ENOSPC);
        return r;
}

errint_t quota_admit(struct fs *fs, const struct op *op) {
        bool counted = op->kind == OP_WRITE || (op->kind == OP_ADOPT && op->adopt.how != ADOPT_TMPFILE);
        if (counted || atomic_load(&fs->growth) == 0)
                return 0;
        errint_t r = quota_fits(fs, shared_state_read(fs->config.state)->tree, op);
        shared_state_done_read(fs->config.state);
        return r < 0 ? r : temp_admit(fs, op);
}
