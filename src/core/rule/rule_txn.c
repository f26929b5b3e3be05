/* rule_txn.c: see rule_txn.h. */
#include "rule_txn.h"

#include "rule_apply.h"

struct rule_place place_of_path(const struct rule_set *set, const char *path) {
        struct rule_place p = place_root(set);

        while (path[0] && path[1]) {
                struct op_name name = {path + 1, strcspn(path + 1, "/")};
                p = place_step(set, &p, name);
                path += name.len + 1;
        }
        return p;
}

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
