/* txn_apply.c: carries out the plan of a transaction, path by path. Each step has the items that
 * the ordinary operation on that path would have. */
#include "history/tree_versions.h"
#include "txn_plan.h"

static struct change_step step_begin(const struct apply *a, enum change_step_kind kind,
                                     const struct txn_path *x) {
        struct change_step step = {.kind = kind, .first = a->changes->n, .path = x->path};
        const struct inode *old = x->old;

        if (kind == STEP_CREATE)
                return step;
        (void)tree_getattr(a->t, old->ino, &step.old); /* it still has this name */
        if (inode_has_content(old))
                step.old_content = blob_ref(old->content);
        step.old_xattrs_len = xattrs_len(old->xattrs);
        if (old->xattrs)
                step.old_xattrs =
                        memcpy(xmalloc(old->xattrs->len), old->xattrs->data, old->xattrs->len);
        return step;
}

static void step_end(struct apply *a, struct change_step *step) {
        step->n = a->changes->n - step->first;
        change_set_step(a->changes, step);
}

/* An mtime that the transaction gives the directory is not overwritten. */
static void touch_dir(struct apply *a, const struct txn_path *x, const struct touched *was) {
        if (!x->up || !x->up->has_mtime)
                inode_set_mtime(was->inode, a->op->time);
        inode_set_ctime(was->inode, a->op->time);
        apply_settle(a, was);
}

/* Like rename(2), a replacement keeps the entry. That does not work for directories. */
static bool replaces(const struct txn_path *x) {
        return x->removes && x->creates && !inode_is_dir(x->old) && !S_ISDIR(x->mode);
}

static void remove_path(struct apply *a, struct txn_path *x) {
        struct change_step step = step_begin(a, STEP_REMOVE, x);
        struct touched was = apply_touch(x->dir);

        apply_change_entry(a, CHANGE_ENTRY_DEL, x->dir, &x->name, x->old);
        entry_remove(a->t, entry_find(a->t, x->dir->ino, x->name.text, x->name.len));
        if (inode_is_dir(x->old))
                x->dir->nlink--;
        apply_drop_name(a, steal_pointer(&x->old));
        touch_dir(a, x, &was);
        step_end(a, &step);
}

static struct inode *make_inode(struct apply *a, struct txn_path *x) {
        struct inode *in = inode_new(apply_take_numbers(a, 1), x->mode);

        in->uid = x->uid;
        in->gid = x->gid;
        in->rdev = x->rdev;
        in->nlink = inode_is_dir(in) ? 2 : 1;
        inode_set_atime(in, x->has_atime ? x->atime : a->op->time);
        inode_set_mtime(in, x->has_mtime ? x->mtime : a->op->time);
        inode_set_ctime(in, a->op->time);
        if (inode_has_content(in))
                in->content = steal_pointer(&x->content);
        in->xattrs = steal_pointer(&x->xattrs);
        in->change_seq = in->content_seq = a->seq;
        inode_add(a->t, in);
        (void)apply_change(a, CHANGE_INODE_NEW, in);
        if (a->result.ino == 0)
                a->result.ino = in->ino;
        return in;
}

static void create_path(struct apply *a, struct txn_path *x) {
        struct change_step step = step_begin(a, x->old ? STEP_REPLACE : STEP_CREATE, x);
        struct inode *dir = x->up && x->up->now ? x->up->now : x->dir;
        struct touched was = apply_touch(dir);

        step.revokes = x->revokes && step.old.nlink == 1;
        x->now = make_inode(a, x);
        if (x->old) {
                apply_change_entry(a, CHANGE_ENTRY_DEL, dir, &x->name, x->old);
                entry_retarget(a->t, entry_find(a->t, dir->ino, x->name.text, x->name.len), x->now);
        } else {
                (void)entry_add(a->t, dir, x->name.text, x->name.len, x->now);
        }
        apply_change_entry(a, CHANGE_ENTRY_ADD, dir, &x->name, x->now);
        if (x->old)
                apply_drop_name(a, steal_pointer(&x->old));
        if (inode_is_dir(x->now))
                dir->nlink++;
        touch_dir(a, x, &was);
        step.ino = x->now->ino;
        step.mode = x->mode;
        step.stored_at = x->stored_at;
        step.stored_len = x->stored_len;
        step_end(a, &step);
}

static void update_path(struct apply *a, struct txn_path *x) {
        struct change_step step = step_begin(a, STEP_UPDATE, x);
        struct inode *in = x->old;
        struct touched was = apply_touch(in);

        versions_record_inode(a, in);
        in->mode = (uint16_t)x->mode;
        in->gid = x->gid;
        if (in->uid != x->uid)
                inode_set_uid(a->t, in, x->uid);
        if (x->has_atime)
                inode_set_atime(in, x->atime);
        if (x->has_mtime)
                inode_set_mtime(in, x->mtime);
        inode_set_ctime(in, a->op->time);
        if (!xattrs_equal(in->xattrs, x->xattrs)) {
                inode_set_xattrs(a->t, in, steal_pointer(&x->xattrs));
                in->change_seq = a->seq;
                (void)apply_change(a, CHANGE_XATTR, in);
        }
        apply_settle(a, &was);
        step.ino = in->ino;
        step.mode = x->mode;
        step_end(a, &step);
}

errint_t apply_txn(struct apply *a) {
        CLEANUP(txn_plan_done) struct txn_plan plan = {0};
        errint_t r = txn_plan_make(a, &plan);

        if (r < 0)
                return r;
        for (size_t i = plan.n; i-- > 0;)
                if (plan.paths[i].removes && !replaces(&plan.paths[i]))
                        remove_path(a, &plan.paths[i]);
        for (size_t i = 0; i < plan.n; i++) {
                struct txn_path *x = &plan.paths[i];
                if (x->creates)
                        create_path(a, x);
                else if (x->action == TXN_PUT && txn_path_differs(x))
                        update_path(a, x);
        }
        a->result.offset = a->changes->n_steps;
        return 0;
}
