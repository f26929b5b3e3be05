/* rule_lock.c: lock directories.
 *
 * The reserved attribute coterie.lock holds u32 node, u64 sequence of the mkdir or last renewal.
 * Apply has no clock and trusts no node's wall clock. The node that asks to break a lock measures
 * how long it has seen the same sequence (src/fs/lock/rule_locks.c), and sends an OP_RMDIR that is
 * conditional on it. A renewal that is ordered first makes that condition false. */
#include "rule_apply.h"

#define LOCK_XATTR XATTR_RESERVED "lock"
#define LOCK_BYTES 12u

errint_t lock_stamp(const struct apply *a, struct xattrs **x) {
        uint8_t value[LOCK_BYTES];

        le_put(value, a->op->origin.node, 4);
        le_put(value + 4, a->seq, 8);
        return xattrs_set(x, (struct op_name){LOCK_XATTR, strlen(LOCK_XATTR)}, value,
                          sizeof(value));
}

static bool lock_of(const struct tree *t, const struct inode *in, struct rule_lock *ret) {
        const uint8_t *value = NULL;
        size_t len = 0;

        if (!t->rules || !in || !inode_is_dir(in) || !in->names)
                return false;
        struct rule_place p = place_of(t->rules, in->names);
        if (!place_is_lock(&p, in->mode))
                return false;
        *ret = (struct rule_lock){.parent = in->names->parent->ino,
                                  .name = entry_name(in->names),
                                  .after_ms = p.lock_after_ms};
        if (xattrs_find(in->xattrs, LOCK_XATTR, strlen(LOCK_XATTR), &value, &len) &&
            len == LOCK_BYTES) {
                struct dec d;
                dec_init(&d, value, len);
                ret->node = dec_u32(&d);
                ret->renewed = dec_u64(&d);
        }
        return true;
}

bool rule_lock_find(const struct tree *t, uint64_t ino, struct rule_lock *ret) {
        return lock_of(t, inode_find(t, ino), ret);
}

/* A request that was under way when its directory was removed is applied to the orphan, which
 * has no path any more. It must not pass for a renewal. */
static bool may_be_removed_lock(const struct tree *t, const struct inode *in) {
        for (unsigned i = 0; t->rules && i < t->rules->n_lines; i++)
                if (t->rules->lines[i].kind == RULE_LOCK)
                        return inode_is_dir(in) && inode_is_orphan(in);
        return false;
}

/* Whole seconds are compared: utime(2) has no finer time than that, and mkdir has. */
errint_t lock_on_setattr(struct apply *a, const struct inode *in, struct xattrs **xattrs) {
        const struct op *op = a->op;
        struct rule_lock lock;

        if (!(op->setattr.mask & SETATTR_MTIME))
                return 0;
        if (!lock_of(a->t, in, &lock))
                return may_be_removed_lock(a->t, in) ? -EACCES : 0;
        if (lock.renewed == 0 || lock.node != op->origin.node || op->setattr.mtime.sec == 0 ||
            op->setattr.mtime.sec < in->mtime_sec)
                return -EACCES;
        if (!*xattrs)
                *xattrs = xattrs_without(in->xattrs, 0);
        return lock_stamp(a, xattrs) < 0 ? apply_fatal(a, -ENOMEM) : 0;
}

errint_t lock_on_rmdir(const struct apply *a, const struct inode *in) {
        const struct op *op = a->op;
        struct rule_lock lock;

        if (!op_breaks_lock(op))
                return 0;
        return in->ino == op->rmdir.lock && lock_of(a->t, in, &lock) &&
                               lock.renewed == op->rmdir.renewed
                       ? 0
                       : -EACCES;
}

static bool is_lock_entry(const struct tree *t, const struct change *c) {
        if (!c->is_dir || (c->kind != CHANGE_ENTRY_ADD && c->kind != CHANGE_ENTRY_DEL))
                return false;
        const struct inode *parent = inode_find(t, c->parent);
        if (!parent)
                return false;
        const struct rule_place p =
                place_in(t->rules, parent, (struct op_name){c->name, c->name_len});
        return place_is_lock(&p, S_IFDIR);
}

/* The times of a directory change with its entries, and a removed lock has no path any more. */
static bool belongs_to_lock(const struct tree *t, const struct change_set *changes,
                            const struct change *c) {
        if (!c->is_dir)
                return false;
        if (c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL)
                return is_lock_entry(t, c);
        if (rule_lock_find(t, c->ino, &(struct rule_lock){0}))
                return true;
        for (size_t i = 0; i < changes->n; i++) {
                const struct change *entry = &changes->items[i];
                if ((entry->ino == c->ino || entry->parent == c->ino) && is_lock_entry(t, entry))
                        return true;
        }
        return false;
}

static bool changes_only_locks(const struct tree *t, const struct change_set *changes) {
        if (changes->n == 0 || changes->n_steps > 0) /* a transaction is not how locks are used */
                return false;
        for (size_t i = 0; i < changes->n; i++)
                if (!belongs_to_lock(t, changes, &changes->items[i]))
                        return false;
        return true;
}

void lock_after_apply(struct apply *a) {
        if (!a->t->rules)
                return;
        a->changes->only_lock_directories = changes_only_locks(a->t, a->changes);
        for (size_t i = 0; i < a->changes->n; i++) {
                struct change *c = &a->changes->items[i];
                struct rule_lock lock;
                if (c->is_dir && (c->kind == CHANGE_INODE_NEW || c->kind == CHANGE_XATTR))
                        c->renews_lock =
                                rule_lock_find(a->t, c->ino, &lock) && lock.renewed == a->seq;
        }
}
