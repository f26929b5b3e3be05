/* rule.h: path rules: forced owners and modes, unique names, lock directories
 * (docs/guide/rules.md).
 *
 * A rule is a name and lines of text. It is kept as the reserved extended attribute
 * coterie.rule.NAME of the root, so it is stored, digested, transferred and backed up like any
 * other. Apply keeps the invariant that the tree satisfies all of its rules.
 *
 * Pure; the caller locks as for tree.h. */
#pragma once

#include "core/op.h"

#define RULE_NAME_MAX     64u
#define RULE_BYTES_MAX    (32 * KIB) /* names and texts of all rules together */
#define RULE_PATTERNS_MAX 256u       /* of all rules together */
#define RULE_FAULT_MAX    256u

#define XATTR_RESERVED "coterie." /* no system call can set, read or list these */
#define RULE_XATTR     XATTR_RESERVED "rule."
#define RULE_XATTR_MAX (sizeof(RULE_XATTR) + RULE_NAME_MAX)

struct tree;

#define RULE_UNCHANGED "nothing was changed" /* in the daemon's answer to a repeated rule */

bool xattr_is_reserved(const char *name, size_t len);

/* --- adding and removing */

enum {
        RULE_REPLACE = 0x100, /* a rule of that name may exist */
        RULE_FIX = 0x200,     /* wrong owners and modes are corrected instead of refused */
};

bool rule_name_valid(const char *name, size_t len);
/* 0, or -EINVAL with the cause in ret_fault. */
errint_t rule_text_check(const char *text, size_t len, char ret_fault[RULE_FAULT_MAX]);
/* The feature level that a tree needs for a rule with this text. */
unsigned rule_text_level(const char *text, size_t len);
/* The operation that adds a rule, or with len 0 removes it; it points into buffer and text. The
 * name must be valid. Apply answers -EINVAL (the text), -EEXIST, -ENODATA (no such rule), -E2BIG
 * (the limits above) or -EUCLEAN (the tree would violate the resulting rules). */
struct op rule_op(const char *name, char buffer[RULE_XATTR_MAX], const char *text, size_t len,
                  uint32_t flags);

#define RULE_HARD_LINKS "has several hard links" /* how such a problem ends */
typedef void (*rule_violation_fn)(void *ctx, const char *path, const char *problem, bool fixable);
/* Reports what makes apply refuse that operation with -EUCLEAN. Returns as apply would. */
errint_t rule_violations(const struct tree *t, const struct op *op, rule_violation_fn fn,
                         void *ctx);
/* The same for a tree that had this rule and no other. */
errint_t rule_text_violations(const struct tree *t, const char *text, rule_violation_fn fn,
                              void *ctx);

bool rule_exists(const struct tree *t, const char *name);
typedef void (*rule_fn)(void *ctx, struct op_name name, const char *text, size_t len);
void rule_each(const struct tree *t, rule_fn fn, void *ctx); /* in byte order of names */
typedef void (*rule_dir_fn)(void *ctx, uint64_t dir);
/* Each directory in which a `unique` line covers any names, once for each such pattern. */
void rule_each_unique_dir(const struct tree *t, rule_dir_fn fn, void *ctx);

/* --- for files that have a name on one node only, which apply does not see yet */

/* Gives an OP_CREATE the owner, mode and ACLs that apply will give it. */
void rule_shape_create(const struct tree *t, struct op *op);
/* Whether this name must be unique, which only apply can decide. */
bool rule_name_is_unique(const struct tree *t, uint64_t dir, struct op_name name);
/* Checks and adjusts an edit of an orphan as if the orphan had this name. */
errint_t rule_edit_orphan(const struct tree *t, struct op *op, uint64_t dir, struct op_name name);

/* --- lock directories */

struct rule_lock {
        uint64_t parent;
        struct op_name name; /* valid until the next apply */
        uint32_t node;       /* that made it */
        uint64_t renewed;    /* sequence of its mkdir or last renewal; 0: older than its rule */
        uint64_t after_ms;   /* without a renewal for this long, it may be broken */
};
bool rule_lock_find(const struct tree *t, uint64_t ino, struct rule_lock *ret); /* false: no lock */
