/* delegation.h: what a user who is not root may change and look back at through the control socket
 * (docs/internals/decisions/0045-delegation.md).
 *
 * A *grant* is a literal pattern of a `mode` line that forces an owner other than root, and a
 * group. It is in force while its directory, the *top*, exists, all directories above that are
 * root's, searchable by all, writable by nobody else, and without ACLs, and no rule keeps any path
 * at or below the top from the user. The user then owns everything there, so no mode or ACL can
 * keep anything from that user. core/hand_over.h judges changes of the rules.
 *
 * Pure. Functions that take a tree need it locked as for tree.h. */
#pragma once

#include "core/rule.h"
#include "core/txn.h"

/* Of a user's transaction: its table and stored contents, and also its paths and raw contents. */
#define DELEGATED_TXN_BYTES (16 * MIB)
/* Of all its paths together. Each is matched against the rules while other operations wait. */
#define DELEGATED_TXN_NAMES (8u * LIMIT_TXN_PATHS)
#define DELEGATED_TXN_TOO_LARGE                                                                    \
        "is more than a user other than root can send in one transaction: 16 MiB, and 131072 "     \
        "names in all paths; apply one subdirectory at a time, or copy large files to the mount"
size_t delegation_count_names(const char *path);

enum delegation_verdict {
        DELEGATION_PERMITTED,
        DELEGATION_NO_RULE,
        DELEGATION_NO_TOP,    /* it does not exist, or is no directory */
        DELEGATION_NOT_ROOTS, /* a directory above the top is not as it must be */
        DELEGATION_EXCLUDED,  /* the rules give the top another owner, or restrict its owner */
        DELEGATION_DIVIDED,   /* they do so for paths below it */
        DELEGATION_LOSES_TOP, /* this one and the following are about transactions */
        DELEGATION_DEVICE,
        DELEGATION_ROOTS_XATTR,
        DELEGATION_INVALID_ACL,
        DELEGATION_TOO_LARGE,
        DELEGATION_CONDITION, /* an entry's own does not hold */
};

struct grant {
        char *top;
        enum delegation_verdict verdict; /* DELEGATION_PERMITTED: it is in force */
        size_t fault_len;                /* otherwise, of the beginning of `top` that is at fault */
        /* Changes with the rules that concern it, and with the top and the directories above it.
         * Only root can influence it. */
        struct hash128 stamp;
};

/* The stamps of all grants that are in force. One allocation, for free(). */
struct grant_stamps {
        size_t n;
        struct hash128 items[] COUNTED_BY(n);
};
struct grant_stamps *grant_stamps_of(const struct tree *t);

/* The grants of one user. It does not depend on the tree afterwards. */
struct delegation;
struct delegation *delegation_new(const struct tree *t, uint32_t uid);
void delegation_free(struct delegation *d);
DEFINE_FREEP(delegation_free, struct delegation)
size_t delegation_count(const struct delegation *d);
const struct grant *delegation_grant(const struct delegation *d, size_t i);

struct judgement {
        enum delegation_verdict verdict;
        size_t grant;     /* its index, unless there is no rule */
        size_t fault_len; /* of the beginning of the path that is at fault */
};
/* The one decision. The path need not exist, and the answer does not tell whether it does. */
struct judgement delegation_judge(const struct delegation *d, const char *path);

/* Whether handing that directory over would take nothing from anybody: it is missing, or root's and
 * empty, and no rule claims a path at, above or below it. False where not all users can see that.
 */
bool delegation_is_vacant(const struct tree *t, const char *directory);

/* As rule_each, but without the patterns that cannot match at, above or below the user's tops. */
void delegation_each_rule(const struct tree *t, uint32_t uid, rule_fn fn, void *ctx);
/* Appends those of the encoded xattrs that the owner of a file can read. */
void delegation_readable_xattrs(const uint8_t *xattrs, size_t len, struct enc *e);

struct delegation_refusal {
        struct judgement judgement;
        struct txn_entry entry; /* without its path, xattrs and content */
        char path[LIMIT_PATH];
};
/* Judges all entries of a user's transaction, and adds them to `into` in a form that stays
 * harmless if root takes the directory back before it is applied: with the owners and modes that
 * the rules force, and with a condition for each directory on the way. Each path keeps the SELinux
 * label that it has, whatever its entry says. `d` must be of the same state of the tree.
 * -EPERM, with *ret_refusal; -ENOMEM. */
errint_t delegation_admit(const struct delegation *d, const struct tree *t, const struct op *op,
                          struct txn_builder *into, struct delegation_refusal *ret_refusal);
