/* rule_apply.c: see rule_apply.h, and core/rule.h for rule_violations and orphans. */
#include "rule_apply.h"

#include "core/op_traits.h"

#include <stdio.h> /* RENAME_* */

void rule_mark_forced(struct apply *a, size_t first) {
        for (size_t i = first; i < a->changes->n; i++)
                a->changes->items[i].forced = true;
}

static bool needs_unique_name(const struct rule_place *p) {
        static const struct rule_bits none;

        return memcmp(&p->unique, &none, sizeof(none)) != 0;
}

/* --- names */

errint_t rule_on_create(struct apply *a, const struct inode *dir, struct op_name name,
                        struct rule_attrs *attrs, struct xattrs **xattrs) {
        return rule_on_adopt(a, &(struct rule_adoption){.dir = dir, .name = name}, attrs, xattrs);
}

/* As with any rename, only root and its owner can have a temporary file given away. */
static bool may_force(const struct op *op, struct rule_attrs before) {
        return op->kind != OP_ADOPT || op->adopt.how == ADOPT_PUBLISH || op->caller.uid == 0 ||
               op->caller.uid == before.uid;
}

errint_t rule_on_adopt(struct apply *a, const struct rule_adoption *d, struct rule_attrs *attrs,
                       struct xattrs **xattrs) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);
        struct rule_attrs before = *attrs;

        if (!c.set)
                return 0;
        struct rule_place p = place_in(c.set, d->dir, d->name);
        rule_check_remove(&c, d->replaced);
        if (d->second_dir) {
                struct rule_place second = place_in(c.set, d->second_dir, d->second_name);
                rule_check_link(&c, &p, d->name, *attrs, *xattrs);
                rule_check_link(&c, &second, d->second_name, *attrs, *xattrs);
        } else {
                rule_check_create(&c, &p, d->name, attrs, xattrs);
        }
        errint_t r = rule_check_end(&c);
        return r == 0 && !rule_attrs_equal(before, *attrs) && !may_force(a->op, before) ? -EXDEV
                                                                                        : r;
}

errint_t rule_on_link(struct apply *a, const struct inode *in, const struct inode *dir,
                      struct op_name name) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);

        if (!c.set)
                return 0;
        if (place_of(c.set, in->names).plain) /* a file with more names has none in such a place */
                return -EPERM;
        struct rule_place p = place_in(c.set, dir, name);
        rule_check_link(&c, &p, name, rule_attrs_of(in), in->xattrs);
        return rule_check_end(&c);
}

/* A whiteout is a device of the caller's with mode 0. It is refused where it would not stay so. */
static bool refuses_whiteout(const struct apply *a, const struct rule_place *p,
                             const struct inode *dir) {
        const struct op_caller *who = &a->op->caller;
        struct rule_attrs attrs = {S_IFCHR, who->uid, dir->mode & S_ISGID ? dir->gid : who->gid};

        return p->plain || needs_unique_name(p) || !rule_attrs_equal(place_force(p, attrs), attrs);
}

errint_t rule_on_rename(struct apply *a, const struct entry *source, const struct inode *to,
                        const struct entry *target) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);
        const struct op *op = a->op;

        if (!c.set)
                return 0;
        struct rule_place there = place_in(c.set, to, op->rename.new_name);
        rule_check_move(&c, source, &there, op->rename.new_name);
        rule_check_remove(&c, target);
        if (op->rename.flags & (RENAME_EXCHANGE | RENAME_WHITEOUT)) {
                struct rule_place here = place_of(c.set, source);
                if (op->rename.flags & RENAME_EXCHANGE)
                        rule_check_move(&c, target, &here, op->rename.name);
                else if (refuses_whiteout(a, &here, source->parent))
                        return -EPERM;
        }
        errint_t r = rule_check_end(&c);
        if (r == 0)
                rule_check_commit(&c);
        return r;
}

/* --- edits of one inode */

/* Asking for the place's file mode always succeeds, as programs that set one mode on everything
 * they make expect. Refusals go by the request as it was made, so that the order of a file's names
 * does not matter. */
static errint_t check_setattr(const struct rule_place *p, const struct op *op, uint32_t type,
                              struct rule_edit *edit) {
        const uint32_t mask = op->setattr.mask;
        struct rule_attrs asked = {type | (op->setattr.mode & 07777), op->setattr.uid,
                                   op->setattr.gid};
        struct rule_attrs forced = place_force(p, asked);
        const uint32_t denied = (forced.uid != asked.uid ? mask & SETATTR_UID : 0) |
                                (forced.gid != asked.gid ? mask & SETATTR_GID : 0);

        if (p->quiet) {
                edit->mask &= ~denied;
                edit->mode =
                        place_force(p, (struct rule_attrs){.mode = type | (edit->mode & 07777)})
                                .mode &
                        07777;
                return 0;
        }
        if (denied)
                return -EPERM;
        if (!(mask & SETATTR_MODE) || forced.mode == asked.mode)
                return 0;
        edit->mask &= ~(uint32_t)SETATTR_MODE;
        return (asked.mode & 07777) == p->forced.file ? 0 : -EPERM;
}

/* An ACL also sets the mode, so it can be ignored only where all of the mode is forced. */
static errint_t check_setxattr(const struct rule_place *p, const struct op *op, uint32_t mode,
                               struct rule_edit *edit) {
        bool as_acl = xattr_class(op->setxattr.name) == XATTRS_ACL || op->setxattr.set_mode ||
                      op->setxattr.kill_sgid;

        if (as_acl && p->quiet && (S_ISDIR(mode) ? p->forced.dir : p->forced.file) != RULE_UNSET) {
                edit->ignored = true;
                return 0;
        }
        return p->plain || (as_acl && place_forbids_acls(p, mode)) ? -EOPNOTSUPP : 0;
}

static errint_t check_edit(const struct rule_place *p, const struct op *op, const struct inode *in,
                           struct rule_edit *edit) {
        return op->kind == OP_SETXATTR ? check_setxattr(p, op, in->mode, edit)
                                       : check_setattr(p, op, in->mode & S_IFMT, edit);
}

static struct rule_edit edit_of(const struct op *op) {
        return op->kind == OP_SETATTR
                       ? (struct rule_edit){.mask = op->setattr.mask, .mode = op->setattr.mode}
                       : (struct rule_edit){0};
}

errint_t rule_on_edit(const struct apply *a, const struct inode *in, struct rule_edit *edit) {
        const struct entry *e = in->names;
        errint_t r = 0;

        *edit = edit_of(a->op);
        if (!a->t->rules || inode_is_orphan(in) ||
            (a->op->kind == OP_SETATTR &&
             !(edit->mask & (SETATTR_MODE | SETATTR_UID | SETATTR_GID))))
                return 0;
        do {
                struct rule_place p = place_of(a->t->rules, e);
                r = check_edit(&p, a->op, in, edit);
        } while (r == 0 && e && (e = e->next));
        return r;
}

/* --- files that have a name on one node only */

static bool find_place(const struct tree *t, uint64_t dir, struct op_name name,
                       struct rule_place *ret) {
        const struct inode *parent = t->rules ? inode_find(t, dir) : NULL;

        if (parent)
                *ret = place_in(t->rules, parent, name);
        return parent != NULL;
}

void rule_shape_create(const struct tree *t, struct op *op) {
        struct rule_place p;

        if (!find_place(t, op->create.parent, op->create.name, &p))
                return;
        struct rule_attrs attrs = place_force(
                &p, (struct rule_attrs){op->create.mode, op->create.uid, op->create.gid});
        op->create.mode = attrs.mode;
        op->create.uid = attrs.uid;
        op->create.gid = attrs.gid;
        if (place_forbids_acls(&p, attrs.mode))
                op->create.acl_access.len = op->create.acl_default.len = 0;
}

bool rule_name_is_unique(const struct tree *t, uint64_t dir, struct op_name name) {
        struct rule_place p;

        return find_place(t, dir, name, &p) && needs_unique_name(&p);
}

errint_t rule_edit_orphan(const struct tree *t, struct op *op, uint64_t dir, struct op_name name) {
        struct rule_edit edit = edit_of(op);
        struct rule_place p;

        if (op->kind != OP_SETATTR && op->kind != OP_SETXATTR)
                return 0;
        const struct inode *in = inode_find_any(t, op_target(op, 0).ino);
        if (!in || !find_place(t, dir, name, &p))
                return 0;
        errint_t r = check_edit(&p, op, in, &edit);
        if (edit.ignored) /* it becomes an edit that sets nothing */
                *op = (struct op){.kind = OP_SETATTR,
                                  .caller = op->caller,
                                  .time = op->time,
                                  .setattr.ino = in->ino};
        if (op->kind == OP_SETATTR) {
                op->setattr.mask = edit.mask;
                op->setattr.mode = edit.mode;
        }
        return r;
}

/* --- transactions */

static bool keeps_directory(const struct txn_path *x) {
        return x->old && inode_is_dir(x->old) && S_ISDIR(x->mode);
}

/* A transaction may take and release a lock, but it does not renew one. */
static errint_t put_lock(struct apply *a, struct txn_path *x) {
        if (!keeps_directory(x))
                return lock_stamp(a, &x->xattrs);
        bool same_time = x->mtime.sec == x->old->mtime_sec && x->mtime.nsec == x->old->mtime_nsec;
        return !x->has_mtime || same_time ? 0 : -EACCES;
}

errint_t rule_txn_put(struct apply *a, struct txn_path *x) {
        struct rule_attrs attrs = {x->mode, x->uid, x->gid};

        xattrs_remove(&x->xattrs, XATTRS_RESERVED);
        errint_t r = keeps_directory(x) ? xattrs_add_reserved(&x->xattrs, x->old->xattrs) : 0;
        if (r < 0 || !a->t->rules)
                return r;
        struct rule_place p = place_of_path(a->t->rules, x->path);
        if (place_forbids_type(&p, x->mode))
                return -EPERM;
        if (place_forbids_acls(&p, x->mode))
                xattrs_remove(&x->xattrs, XATTRS_ACL);
        if (p.plain && xattrs_have(x->xattrs, XATTRS_ACL | XATTRS_OTHER))
                return -EOPNOTSUPP;
        attrs = place_force(&p, attrs);
        x->mode = attrs.mode;
        x->uid = attrs.uid;
        x->gid = attrs.gid;
        return place_is_lock(&p, x->mode) ? put_lock(a, x) : 0;
}

errint_t rule_txn_names(struct apply *a, const struct txn_plan *p, size_t *ret_index) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);

        for (size_t i = 0; c.set && i < p->n; i++) {
                const struct txn_path *x = &p->paths[i];
                if (x->removes)
                        rule_check_remove(&c,
                                          entry_find(a->t, x->dir->ino, x->name.text, x->name.len));
                if (x->creates) {
                        struct rule_place place = place_of_path(c.set, x->path);
                        rule_check_name(&c, &place, x->name, x->mode, i);
                }
        }
        errint_t r = rule_check_end(&c);
        if (r < 0)
                *ret_index = c.refused_tag;
        return r;
}

/* --- adding and removing rules */

/* The root's attributes after the operation. Returns 1 if they stay as they are. */
static int next_xattrs(struct apply *a, const struct inode *root, struct xattrs **ret) {
        const struct op *op = a->op;
        struct op_name name = op->setxattr.name;
        const uint8_t *old = NULL;
        size_t old_len = 0, len = op->setxattr.len;

        if (root->ino != INO_ROOT || name.len <= strlen(RULE_XATTR) ||
            memcmp(name.text, RULE_XATTR, strlen(RULE_XATTR)) != 0 ||
            (op->setxattr.flags & ~(uint32_t)(RULE_REPLACE | RULE_FIX)) != 0)
                return -EINVAL;
        bool exists = xattrs_find(root->xattrs, name.text, name.len, &old, &old_len);
        if (len == 0 && !exists)
                return -ENODATA;
        if (len > 0 && exists && old_len == len && memcmp(old, op->setxattr.value, len) == 0)
                return 1;
        if (len > 0 && exists && !(op->setxattr.flags & RULE_REPLACE))
                return -EEXIST;
        errint_t r = len == 0 ? xattrs_drop(root->xattrs, name.text, name.len, ret)
                              : xattrs_put(root->xattrs, name.text, name.len, op->setxattr.value,
                                           len, ret);
        return r < 0 ? apply_fatal(a, r) : 0;
}

/* Checks the tree against the rules that these attributes hold. The caller frees *ret_set. */
static errint_t check_rules(struct rule_check *c, const struct xattrs *x,
                            struct rule_set **ret_set) {
        errint_t r = rule_set_parse(x, ret_set);

        if (r < 0)
                return r;
        c->set = *ret_set;
        rule_check_tree(c, (c->apply->op->setxattr.flags & RULE_FIX) != 0);
        return rule_check_end(c);
}

errint_t rule_apply(struct apply *a, struct inode *in) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);
        cleanup_free struct rule_set *set = NULL;
        cleanup_free struct xattrs *x = NULL;
        int r = next_xattrs(a, in, &x);

        if (r != 0)
                return MIN_OF(r, 0);
        r = check_rules(&c, x, &set);
        if (r == 0 && xattrs_len(x) > xattrs_len(in->xattrs))
                r = apply_room(a, 0, xattrs_len(x) - xattrs_len(in->xattrs), 0);
        if (r < 0)
                return r;
        struct touched was = apply_touch(in);
        apply_xattrs(a, in, steal_pointer(&x));
        inode_set_ctime(in, a->op->time);
        apply_settle(a, &was);
        rule_check_commit(&c);
        rule_mark_forced(a, 0);
        free(a->t->rules);
        a->t->rules = steal_pointer(&set);
        return 0;
}

static errint_t report_violations(struct apply *a, const struct xattrs *x, rule_violation_fn fn,
                                  void *ctx) {
        CLEANUP(rule_check_done) struct rule_check c = rule_check_begin(a);
        cleanup_free struct rule_set *set = NULL;

        c.report = fn;
        c.report_ctx = ctx;
        return check_rules(&c, x, &set);
}

errint_t rule_violations(const struct tree *t, const struct op *op, rule_violation_fn fn,
                         void *ctx) {
        struct apply a = {.t = (struct tree *)t, .op = op}; /* it is only read */
        cleanup_free struct xattrs *x = NULL;
        int r = next_xattrs(&a, inode_find(t, INO_ROOT), &x);

        return r != 0 ? MIN_OF(r, 0) : report_violations(&a, x, fn, ctx);
}

errint_t rule_text_violations(const struct tree *t, const char *text, rule_violation_fn fn,
                              void *ctx) {
        char name[RULE_XATTR_MAX];
        struct op op = rule_op("only", name, text, strlen(text), 0);
        struct apply a = {.t = (struct tree *)t, .op = &op};
        cleanup_free struct xattrs *x = NULL;
        errint_t r = xattrs_put(NULL, name, strlen(name), op.setxattr.value, op.setxattr.len, &x);

        return r < 0 ? r : report_violations(&a, x, fn, ctx);
}
