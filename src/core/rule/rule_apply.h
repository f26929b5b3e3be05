/* rule_apply.h: what each kind of operation asks the rules before it changes anything. All of it
 * returns at once in a tree without rules. Private to core. */
#pragma once

#include "op/txn_plan.h"
#include "rule_check.h"

/* --- rule_apply.c. Errors as rule_check_end. */

/* These two force *attrs and may replace *xattrs. second_dir: NULL, or where the file gets a
 * second name. */
errint_t rule_on_create(struct apply *a, const struct inode *dir, struct op_name name,
                        struct rule_attrs *attrs, struct xattrs **xattrs);
struct rule_adoption {
        const struct inode *dir, *second_dir;
        struct op_name name, second_name;
        const struct entry *replaced;
};
errint_t rule_on_adopt(struct apply *a, const struct rule_adoption *d, struct rule_attrs *attrs,
                       struct xattrs **xattrs);
errint_t rule_on_link(struct apply *a, const struct inode *in, const struct inode *dir,
                      struct op_name name);
/* The last check of a rename: if it passes, what moves already has its new owner and mode. */
errint_t rule_on_rename(struct apply *a, const struct entry *source, const struct inode *to,
                        const struct entry *target);
/* What the rules leave of a request that they accept. */
struct rule_edit {
        uint32_t mask, mode; /* OP_SETATTR: to use instead of the operation's */
        bool ignored;        /* OP_SETXATTR: it succeeds without effect */
};
/* For those two kinds; always fills *edit. -EPERM, -EOPNOTSUPP. */
errint_t rule_on_edit(const struct apply *a, const struct inode *in, struct rule_edit *edit);

/* Adjusts the wanted state of a TXN_PUT: forces owner and mode, and keeps the path's reserved
 * attributes whatever the entry says. -EPERM, -EOPNOTSUPP, -EACCES, -ENOMEM. */
errint_t rule_txn_put(struct apply *a, struct txn_path *x);
/* Checks the names that the finished plan leaves. -ENOTUNIQ, with the index of a path. */
errint_t rule_txn_names(struct apply *a, const struct txn_plan *p, size_t *ret_index);

/* OP_SETXATTR with a reserved name: adds, replaces or removes a rule. */
errint_t rule_apply(struct apply *a, struct inode *in);
/* Flags the changes from index `first` on as not asked for by the origin's kernel. */
void rule_mark_forced(struct apply *a, size_t first);

/* --- rule_lock.c */

/* Replaces *x by attributes which say that the operation's node holds the lock. -ENOMEM. */
errint_t lock_stamp(const struct apply *a, struct xattrs **x);
/* A new mtime renews a lock: -EACCES, or *xattrs (NULL: the inode's) is replaced. */
errint_t lock_on_setattr(struct apply *a, const struct inode *in, struct xattrs **xattrs);
errint_t lock_on_rmdir(const struct apply *a, const struct inode *in); /* -EACCES */
/* After any operation: sets renews_lock and only_lock_directories in the change set. */
void lock_after_apply(struct apply *a);
