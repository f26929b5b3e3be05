/* txn.h: transactions: one operation (OP_TXN) that changes several paths, all or none.
 *
 * A transaction is a table of entries, one per path, in the order of txn_path_cmp, and the
 * contents that they carry. Each entry has a condition and an action. It changes exactly the paths
 * that it lists: a subtree is deleted by listing all of it, and a file that gets new content, or
 * that has further hard links, is replaced by a new inode, as rename(2) would replace it.
 *
 * op_result: on success, `offset` is the number of steps (core/change.h) and `ino` the first new
 * inode. On failure, `offset` is 1 + the index of the entry at fault, or 0 if the sum is at fault.
 * -ECANCELED means that a condition failed.
 *
 * The table, per entry (notation of op_encode.c):
 *   v bytes shared with the previous path · bytes rest of the path · u8 action · u8 condition
 *   · [IF_SHA256: 32 bytes] · [IF_STATE: 16 bytes]
 *   · [PUT: u8 set · v mode · v uid · v gid · [device: v rdev] · [MTIME: time] · [ATIME: time]
 *      · [XATTRS: bytes]
 *      · [CONTENT: v size · v stored size, which is smaller if the content is a zstd frame]]
 * The payload is the stored contents in the order of the table. A table of at most
 * TXN_TABLE_IN_HEAD bytes is in the head; a longer one follows the contents.
 *
 * Pure, any thread. */
#pragma once

#include "base/sha256.h"
#include "core/op.h"

#define TXN_TABLE_IN_HEAD 1024u

enum txn_action {
        TXN_CHECK = 0,  /* only the condition */
        TXN_DELETE = 1, /* a missing path is no error; a directory's entries must be listed too */
        TXN_PUT = 2,    /* changing the type of a path needs TXN_IF_STATE */
};

enum txn_condition {
        TXN_IF_ANY = 0,
        TXN_IF_ABSENT = 1,
        TXN_IF_SHA256 = 2, /* a regular file with this content */
        TXN_IF_STATE = 3,  /* txn_node_state is this */
};

/* What TXN_PUT sets on a path that exists with the same type; the rest is kept. A new path always
 * takes mode, uid and gid from the entry, but without the flag, it inherits from a setgid
 * directory and from a default ACL, as with open(2). */
enum {
        TXN_SET_MODE = 1,
        TXN_SET_UID = 2,
        TXN_SET_GID = 4,
        TXN_SET_MTIME = 8,    /* without it, new content has the operation's time */
        TXN_SET_XATTRS = 16,  /* all of them, ACLs included */
        TXN_SET_CONTENT = 32, /* of a file, or the target of a symlink */
        TXN_SET_ALL = 63,     /* of the above */
        TXN_SET_ATIME = 64,   /* needs FEATURE_LEVEL_ATIME */
        /* If the replaced inode loses its last name, its open files take no more writes. This
         * changes nothing in the tree. Needs FEATURE_LEVEL_REVOKE. */
        TXN_REVOKE = 128,
};

/* The state of one path. Borrows what it points to. */
struct txn_node {
        uint32_t mode; /* type and permissions; 0: the path does not exist */
        uint32_t uid, gid, rdev;
        struct timestamp atime, mtime;
        const uint8_t *xattrs; /* as tree_xattrs_encode gives them */
        size_t xattrs_len;
        struct blob *content;
};
/* A digest of everything but the times. */
struct hash128 txn_node_state(const struct txn_node *n);

bool txn_node_has_acl(const struct txn_node *n); /* of either kind */
/* These point into the node's xattrs; NULL if it has none. */
const uint8_t *txn_node_access_acl(const struct txn_node *n, size_t *ret_len);
const uint8_t *txn_node_default_acl(const struct txn_node *n, size_t *ret_len);
/* Gives the node the mode and ACLs that open(2) or mkdir(2) would make of its mode under the
 * default ACL of `dir`. Its xattrs then point into *ret_buffer, which the caller frees. -ENOMEM. */
errint_t txn_node_inherit(struct txn_node *n, const struct txn_node *dir, void **ret_buffer);

struct txn_entry {
        const char *path; /* "/a/b", or "/" */
        enum txn_action action;
        enum txn_condition condition;
        uint8_t sha256[SHA256_SIZE];
        struct hash128 state;
        unsigned set;
        struct txn_node node; /* a decoded entry has its content in `stored` instead */
        struct op_payload stored;
};

/* -EINVAL: not absolute and canonical, or in /.coterie. -ENAMETOOLONG. */
errint_t txn_path_check(const char *path);
/* Depth first: a directory, then all that it contains, then its next sibling. */
int txn_path_cmp(const char *a, const char *b);
int txn_path_cmp_keys(const void *a, const void *b, void *unused); /* the same, for a GTree */

/* --- building */

struct txn_builder {
        struct enc table, payload;
        size_t n;
        uint64_t content_bytes; /* before compression */
        char last[LIMIT_PATH];
};
void txn_builder_init(struct txn_builder *b);
void txn_builder_done(struct txn_builder *b);
/* Copies and compresses; a decoded entry's content stays as it is stored. After -EINVAL (a bad
 * entry, or not in order) and -E2BIG (beyond LIMIT_TXN_*), the builder is unchanged. */
errint_t txn_builder_add(struct txn_builder *b, const struct txn_entry *e);
/* Sets kind, txn and payload of the operation, which then point into the builder. Call it once. */
errint_t txn_builder_finish(struct txn_builder *b, struct op *op);

/* For the control socket: the operation from the contents followed by the table. Points into p.
 * -EINVAL, -E2BIG. */
errint_t txn_from_bytes(const uint8_t *p, size_t n, size_t table_len, struct op *op);

/* --- reading */

struct txn_reader {
        struct dec table, contents;
        char path[LIMIT_PATH];
};
void txn_reader_init(struct txn_reader *r, const struct op *op);
/* False at the end, or if the table is malformed. ret->path is valid until the next call. */
bool txn_next(struct txn_reader *r, struct txn_entry *ret);
bool txn_only_deletes(const struct op *op);        /* false for other kinds */
bool txn_sets(const struct op *op, unsigned flag); /* in any entry; likewise */
/* Lists what a transaction that was never applied wanted, path by path. `t` has what it would have
 * kept. -ENOMEM, -EINVAL. */
struct discarded;
struct tree;
errint_t txn_list_wanted(const struct tree *t, const struct op *op, struct discarded *list);
/* The error and offset that applying it to `t` would give. Changes nothing. */
struct op_result txn_dry_run(const struct tree *t, const struct op *op);
/* The content that a decoded entry carries. -EBADMSG, -ENOMEM. */
errint_t txn_entry_content(const struct txn_entry *e, struct blob **ret);
