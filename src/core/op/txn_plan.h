/* txn_plan.h: a transaction resolved against the tree: what each path is and will be. Private to
 * core.
 *
 * Planning makes every check and every allocation that can fail, and changes nothing. Carrying the
 * plan out (txn_apply.c) cannot fail. */
#pragma once

#include "core/txn.h"
#include "tree/tree_internal.h"

struct txn_path {
        char *path;
        struct op_name name; /* its last component; empty for the root */
        enum txn_action action;
        struct txn_path *up; /* the parent's entry, if the transaction has one */
        struct inode *dir;   /* the parent before the transaction; NULL: none, or no directory */
        struct inode *old;   /* NULL: the path does not exist */

        /* What TXN_PUT makes of the path, with everything kept or inherited filled in. */
        uint32_t mode, uid, gid, rdev;
        bool has_atime, has_mtime, revokes;
        struct timestamp atime, mtime;
        struct xattrs *xattrs;
        struct blob *content;
        size_t stored_at, stored_len;

        bool removes; /* the old inode loses the name */
        bool creates; /* a new inode gets it */
        size_t children_removed;
        struct inode *now; /* set by txn_apply.c */
};

struct txn_plan {
        struct txn_path *paths; /* in the order of the table */
        size_t n;
        /* All paths. Allocated one by one, they would leave small holes between the contents. */
        char *text;
        size_t text_len;
};

/* On failure a->result.offset is set as core/txn.h says. The caller frees the plan either way. */
errint_t txn_plan_make(struct apply *a, struct txn_plan *ret);
void txn_plan_done(struct txn_plan *p);
/* Whether TXN_PUT changes an attribute of the existing inode. */
bool txn_path_differs(const struct txn_path *x);

const struct inode *txn_path_inode(const struct tree *t, const char *path); /* NULL: none */
struct hash128 txn_inode_state(const struct inode *in);                     /* as txn_node_state */
bool txn_condition_holds(const struct txn_entry *e, const struct inode *old);

static inline bool xattrs_equal(const struct xattrs *a, const struct xattrs *b) {
        return xattrs_len(a) == xattrs_len(b) &&
               (!a || !b || memcmp(a->data, b->data, a->len) == 0);
}
