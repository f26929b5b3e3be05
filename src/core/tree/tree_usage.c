/* tree_usage.c: what is in use, of the whole tree and by owner, and what the limits leave. Derived from inodes and names: moved along with
 * each change, made anew when a tree is restored, neither stored nor in any digest. */
#include "tree_internal.h"

#include <stdio.h> /* RENAME_* */

static bool user_eq(const void *user, const void *uid) {
        return ((const struct tree_user *)user)->uid == *(const uint32_t *)uid;
}

static uint32_t user_hash(uint32_t uid) {
        return (uint32_t)(hash_mix(uid) >> 32);
}

static struct tree_user *user_find(const struct ptrtab *users, uint32_t uid) {
        return ptrtab_find(users, user_hash(uid), user_eq, &uid);
}

void users_add(struct ptrtab *users, uint32_t uid, uint64_t bytes, uint64_t inodes) {
        struct tree_user *u = user_find(users, uid);
        if (!u) {
                u = NEW(struct tree_user);
                u->uid = uid;
                ptrtab_insert(users, user_hash(uid), u);
        }
        u->bytes += bytes;
        u->inodes += inodes;
}

static void users_sub(struct ptrtab *users, uint32_t uid, uint64_t bytes, uint64_t inodes) {
        struct tree_user *u = user_find(users, uid);
        PRE(u && u->bytes >= bytes && u->inodes >= inodes);
        u->bytes -= bytes;
        u->inodes -= inodes;
        if (u->inodes > 0)
                return;
        POST(u->bytes == 0);
        ptrtab_remove(users, user_hash(uid), u);
        free(u);
}

bool users_equal(const struct ptrtab *a, const struct ptrtab *b) {
        for (uint32_t i = 0; i < a->cap; i++) {
                const struct tree_user *u = a->slots[i], *v = u ? user_find(b, u->uid) : NULL;
                if (u && (!v || u->bytes != v->bytes || u->inodes != v->inodes))
                        return false;
        }
        return a->n == b->n;
}

void users_done(struct ptrtab *users) {
        for (uint32_t i = 0; i < users->cap; i++)
                free(users->slots[i]);
        ptrtab_done(users);
}

void usage_add(struct tree *t, uint32_t uid, uint64_t bytes, uint64_t inodes) {
        t->bytes += bytes;
        users_add(&t->users, uid, bytes, inodes);
}

void usage_sub(struct tree *t, uint32_t uid, uint64_t bytes, uint64_t inodes) {
        t->bytes -= bytes;
        users_sub(&t->users, uid, bytes, inodes);
}

/* --- asking --- */

void tree_usage(const struct tree *t, struct tree_usage *ret) {
        *ret = (struct tree_usage){
                .inodes = t->order.live,
                .bytes = t->bytes,
                .inodes_max = t->settings.inodes_max,
                .bytes_max = t->settings.tree_size_max,
                .next_ino = t->next_ino,
        };
}

void tree_user(const struct tree *t, uint32_t uid, struct tree_user *ret) {
        const struct tree_user *u = user_find(&t->users, uid);
        *ret = u ? *u : (struct tree_user){.uid = uid};
}

static int owns_less(const void *a, const void *b) {
        const struct tree_user *x = a, *y = b;
        if (x->bytes != y->bytes)
                return x->bytes < y->bytes ? 1 : -1;
        return x->uid < y->uid ? -1 : x->uid > y->uid;
}

size_t tree_users(const struct tree *t, struct tree_user **ret) {
        struct tree_user *list = xcalloc(t->users.n + 1, sizeof(*list));
        size_t n = 0;
        for (uint32_t i = 0; i < t->users.cap; i++)
                if (t->users.slots[i])
                        list[n++] = *(const struct tree_user *)t->users.slots[i];
        qsort(list, n, sizeof(*list), owns_less);
        *ret = list;
        return n;
}

/* --- what an operation will ask of apply_room --- */

static uint64_t encoded_len(size_t len) { /* by enc_bytes */
        uint64_t sum = len + 1;
        for (; len >= 0x80; len >>= 7)
                sum++;
        return sum;
}

static uint64_t acl_needs(const char *name, size_t len) {
        return len > 0 ? encoded_len(strlen(name)) + encoded_len(len) : 0;
}

static uint64_t setxattr_needs(const struct inode *in, const struct op *op) {
        const uint8_t *old = NULL;
        size_t old_len = 0;
        if (!xattrs_find(in->xattrs, op->setxattr.name.text, op->setxattr.name.len, &old, &old_len))
                return encoded_len(op->setxattr.name.len) + encoded_len(op->setxattr.len);
        return op->setxattr.len > old_len ? encoded_len(op->setxattr.len) - encoded_len(old_len) : 0;
}

static uint64_t rename_needs(const struct tree *t, const struct op *op) {
        uint64_t more =
                entry_find(t, op->rename.new_parent, op->rename.new_name.text, op->rename.new_name.len) ? 0 : op->rename.new_name.len;
        if (op->rename.flags & RENAME_WHITEOUT)
                return more + INODE_BYTES;
        return more > op->rename.name.len ? more - op->rename.name.len : 0;
}

uint64_t tree_room_needed(const struct tree *t, const struct op *op, uint32_t *ret_owner) {
        const struct inode *in = NULL;
        const struct entry *e = NULL;
        uint64_t bytes = 0;
        switch (op->kind) {
        case OP_CREATE:
                *ret_owner = op->create.uid;
                if (entry_find(t, op->create.parent, op->create.name.text, op->create.name.len))
                        return 0;
                return INODE_BYTES + op->create.name.len + op->create.target.len + acl_needs(ACL_ACCESS, op->create.acl_access.len) +
                       acl_needs(ACL_DEFAULT, op->create.acl_default.len);
        case OP_LINK:
                if ((in = inode_find(t, op->link.ino)))
                        bytes = op->link.name.len;
                break;
        case OP_ADOPT: /* known where it is an orphan */
                if ((in = inode_find_any(t, op->adopt.ino)))
                        bytes = INODE_BYTES + op->adopt.name.len + blob_allocated(in->content) + op->adopt.xattrs_len;
                break;
        case OP_SETXATTR:
                if ((in = inode_find(t, op->setxattr.ino)))
                        bytes = setxattr_needs(in, op);
                break;
        case OP_RENAME:
                if ((e = entry_find(t, op->rename.parent, op->rename.name.text, op->rename.name.len))) {
                        in = e->child;
                        bytes = rename_needs(t, op);
                }
                break;
        default:
                break;
        }
        *ret_owner = in ? in->uid : 0;
        return bytes;
}

/* --- what the limits leave --- */

static bool exceeds(uint64_t used, uint64_t more, uint64_t max) {
        return more > 0 && (used > max || more > max - used);
}

errint_t apply_quota(const struct apply *a, uint32_t owner, uint64_t bytes_more, uint64_t inodes_more) {
        const struct settings *s = &a->t->settings;
        struct tree_user u;
        if (owner == 0 || a->op->caller.uid == 0 || (s->user_size_max == 0 && s->user_inodes_max == 0))
                return 0;
        tree_user(a->t, owner, &u);
        if (s->user_size_max > 0 && exceeds(u.bytes, bytes_more, s->user_size_max))
                return apply_limit(a, "user_size_max", -EDQUOT);
        return s->user_inodes_max > 0 && exceeds(u.inodes, inodes_more, s->user_inodes_max) ? apply_limit(a, "user_inodes_max", -EDQUOT) : 0;
}

errint_t apply_room(const struct apply *a, uint32_t owner, uint64_t bytes_more, uint64_t inodes_more) {
        const struct settings *s = &a->t->settings;
        errint_t r = apply_quota(a, owner, bytes_more, inodes_more);
        if (r < 0)
                return r;
        if (exceeds(a->t->bytes, bytes_more, s->tree_size_max))
                return apply_limit(a, "tree_size_max", -ENOSPC);
        return exceeds(a->t->order.live, inodes_more, s->inodes_max) ? apply_limit(a, "inodes_max", -ENOSPC) : 0;
}
