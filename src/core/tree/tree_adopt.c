/* tree_adopt.c: files that one node has prepared alone, with O_TMPFILE or under a temporary name,
 * and the inode numbers that are reserved for them. */
#include "rule/rule_apply.h"
#include "tree_internal.h"

#include "core/temp_names.h"

/* A name that the new inode gets. */
struct slot {
        struct inode *dir;
        struct op_name name;
        struct entry *taken;
        char buffer[LIMIT_NAME + 1];
};

struct tree_adoption {
        struct slot target;
        struct slot source; /* the temporary name; dir is NULL if the operation has none */
};

static errint_t slot_find(const struct apply *a, uint64_t dir, struct op_name name, bool aside,
                          struct slot *s) {
        errint_t r = apply_dir(a, dir, &s->dir);

        if (r < 0)
                return r;
        s->name = name;
        s->taken = entry_find(a->t, dir, name.text, name.len);
        if (s->taken && aside) {
                s->name = temp_names_aside(name, a->op->adopt.ino, s->buffer);
                s->taken = entry_find(a->t, dir, s->name.text, s->name.len);
        }
        return 0;
}

static bool slots_collide(const struct slot *x, const struct slot *y) {
        return x->dir == y->dir && x->name.len == y->name.len &&
               memcmp(x->name.text, y->name.text, x->name.len) == 0;
}

static errint_t check_names(const struct apply *a, const struct tree_adoption *d) {
        const struct entry *taken = d->target.taken;

        if (a->op->adopt.how == ADOPT_RENAME)
                return taken && inode_is_dir(taken->child) ? -EISDIR : 0;
        if (a->op->adopt.how == ADOPT_LINK &&
            (d->source.taken || slots_collide(&d->source, &d->target)))
                return -EEXIST;
        return taken ? -EEXIST : 0;
}

static errint_t check_numbers(const struct apply *a, uint64_t count) {
        return count > INO_RESERVED - a->t->next_ino ? -ENOSPC : 0;
}

static errint_t check(const struct apply *a, struct tree_adoption *d) {
        const struct op *op = a->op;
        errint_t r = slot_find(a, op->adopt.parent, op->adopt.name, op->adopt.how == ADOPT_PUBLISH,
                               &d->target);

        if (r == 0 && adopt_has_source(op->adopt.how))
                r = slot_find(a, op->adopt.from_parent, op->adopt.from, op->adopt.how == ADOPT_LINK,
                              &d->source);
        if (r < 0)
                return r;
        if (op->adopt.ino <= INO_ROOT || op->adopt.ino >= a->t->next_ino ||
            !xattrs_valid(op->adopt.xattrs, op->adopt.xattrs_len))
                return -EINVAL;
        r = inode_find(a->t, op->adopt.ino) ? -EEXIST : check_names(a, d);
        if (r < 0)
                return r;
        if (op->payload.raw_len > a->t->settings.file_size_max)
                return apply_limit(a, "file_size_max", -EFBIG);
        if (op->adopt.xattrs_len > a->t->settings.xattr_inode_max)
                return apply_limit(a, "xattr_inode_max", -ENOSPC);
        return check_numbers(a, op->adopt.reserve);
}

static errint_t make_content(struct apply *a, struct blob **ret) {
        const struct op_payload *p = &a->op->payload;
        cleanup_free void *scratch = NULL;
        const uint8_t *data = NULL;

        if (p->source && blob_size(p->source) == p->raw_len) {
                *ret = blob_ref(p->source);
                return 0;
        }
        errint_t r = apply_payload(a, &data, &scratch);
        return r < 0 ? r : blob_from_bytes(data, (size_t)p->raw_len, ret);
}

static void touch_dir(struct apply *a, const struct touched *was) {
        inode_set_mtime(was->inode, a->op->time);
        inode_set_ctime(was->inode, a->op->time);
        apply_settle(a, was);
}

static void slot_fill(struct apply *a, const struct slot *s, struct inode *in) {
        struct inode *replaced = s->taken ? s->taken->child : NULL;
        struct touched was = apply_touch(s->dir);

        if (replaced) {
                apply_change_entry(a, CHANGE_ENTRY_DEL, s->dir, &s->name, replaced);
                entry_retarget(a->t, s->taken, in);
        } else {
                (void)entry_add(a->t, s->dir, s->name.text, s->name.len, in);
        }
        apply_change_entry(a, CHANGE_ENTRY_ADD, s->dir, &s->name, in);
        if (replaced)
                apply_drop_name(a, replaced);
        touch_dir(a, &was);
}

/* What the file went through under the name that it has now. */
static void report_past(const struct op *op, struct change *born) {
        if (op->adopt.how != ADOPT_PUBLISH)
                return;
        born->was_written = op->payload.raw_len > 0;
        born->had_attributes_set = op->adopt.attr.ctime.sec != 0;
}

static void add_inode(struct apply *a, const struct tree_adoption *d, struct inode *in) {
        bool links = a->op->adopt.how == ADOPT_LINK;

        in->nlink = links ? 2 : 1;
        in->change_seq = in->content_seq = a->seq;
        inode_add(a->t, in);
        if (d->source.dir && !links)
                apply_change_entry(a, CHANGE_INODE_NEW, d->source.dir, &d->source.name, in);
        else
                report_past(a->op, apply_change(a, CHANGE_INODE_NEW, in));
        slot_fill(a, &d->target, in);
        if (links) {
                slot_fill(a, &d->source, in);
        } else if (d->source.dir) {
                struct touched was = apply_touch(d->source.dir);
                touch_dir(a, &was);
        }
}

static errint_t check_rules(struct apply *a, const struct tree_adoption *d,
                            struct rule_attrs *attrs, struct xattrs **xattrs) {
        struct rule_adoption names = {
                .dir = d->target.dir, .name = d->target.name, .replaced = d->target.taken};

        if (a->op->adopt.how == ADOPT_LINK) {
                names.second_dir = d->source.dir;
                names.second_name = d->source.name;
        }
        return rule_on_adopt(a, &names, attrs, xattrs);
}

/* The origin's kernel knows the file as it was before a rule changed it. */
static void report_forced(struct apply *a, const struct inode *in) {
        const struct attr *attr = &a->op->adopt.attr;

        if (in->mode != attr->mode || in->uid != attr->uid || in->gid != attr->gid ||
            xattrs_len(in->xattrs) != a->op->adopt.xattrs_len)
                apply_change(a, CHANGE_ATTR, in)->forced = true;
}

/* On the node that made the file it is an orphan until now, perhaps open. Pins go by number, so
 * the new inode takes the place of whatever is left locally under that number. */
errint_t apply_adopt(struct apply *a) {
        const struct op *op = a->op;
        const struct attr *attr = &op->adopt.attr;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        cleanup_free struct xattrs *xattrs = NULL;
        struct tree_adoption d = {0};
        errint_t r = check(a, &d);

        if (r < 0)
                return r;
        r = make_content(a, &content);
        if (r == 0)
                r = xattrs_copy(op->adopt.xattrs, op->adopt.xattrs_len, &xattrs);
        if (r < 0)
                return apply_fatal(a, r);
        struct rule_attrs forced = {attr->mode, attr->uid, attr->gid};
        r = check_rules(a, &d, &forced, &xattrs);
        if (r < 0)
                return r;
        size_t names = d.target.name.len + (op->adopt.how == ADOPT_LINK ? d.source.name.len : 0);
        r = apply_room(a, forced.uid,
                       INODE_BYTES + names + blob_allocated(content) + xattrs_len(xattrs), 1);
        if (r < 0)
                return r;
        orphan_drop(a->t, op->adopt.ino);
        struct inode *in = inode_new(op->adopt.ino, forced.mode);
        in->content = steal_pointer(&content);
        in->xattrs = steal_pointer(&xattrs);
        in->uid = forced.uid;
        in->gid = forced.gid;
        inode_set_atime(in, attr->atime);
        inode_set_mtime(in, attr->mtime);
        inode_set_ctime(in, op->time);
        add_inode(a, &d, in);
        report_forced(a, in);
        a->result.ino = in->ino;
        if (op->adopt.reserve > 0)
                a->result.offset = apply_take_numbers(a, op->adopt.reserve);
        return 0;
}

errint_t apply_reserve_ino(struct apply *a) {
        uint64_t count = 1 + (uint64_t)a->op->reserve_ino.extra;
        errint_t r = check_numbers(a, count);

        if (r == 0)
                a->result.ino = apply_take_numbers(a, count);
        return r;
}
