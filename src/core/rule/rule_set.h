/* rule_set.h: the parsed rules of a tree, and what they say about one path. Private to core. */
#pragma once

#include "core/rule.h"
#include "tree/tree_internal.h"

#define RULE_DEPTH_MAX 16u        /* names in one pattern */
#define RULE_UNSET     UINT32_MAX /* an owner or mode that is not forced */

enum rule_kind { RULE_MODE, RULE_PLAIN, RULE_UNIQUE, RULE_LOCK };

enum rule_quiet { QUIET_UNSET, QUIET_NO, QUIET_YES };

struct rule_forced {
        uint32_t uid, gid, file, dir;
};

struct rule_line {
        struct op_name rule; /* the name of the rule that has it */
        enum rule_kind kind;
        struct rule_forced forced; /* mode */
        uint32_t add;              /* mode */
        enum rule_quiet quiet;     /* mode */
        uint32_t type;             /* unique: S_IFREG, S_IFDIR, or 0 for any */
        uint64_t after_ms;         /* lock */
};

struct rule_pattern {
        unsigned line;
        bool anywhere; /* one name, at any depth */
        unsigned depth;
        struct op_name names[RULE_DEPTH_MAX];
};

struct rule_set {
        unsigned n_lines, n_patterns;
        struct rule_line lines[RULE_PATTERNS_MAX];
        struct rule_pattern patterns[RULE_PATTERNS_MAX];
        size_t used;
        char texts[RULE_BYTES_MAX]; /* the patterns and the names of rules point into it */
};

/* rule_parse.c. The rules among the root's attributes, to be given to free(); NULL if there are
 * none. -EINVAL, -E2BIG. */
errint_t rule_set_parse(const struct xattrs *x, struct rule_set **ret);
bool rule_word_is_key(struct op_name word); /* of those after the kind; else it is a pattern */

/* --- rule_pattern.c: patterns for one name.
 *
 *   *  ?  [a-z]  [!a-z]   as in the shell, by bytes; a leading dot is not special
 *   {a,b}                 alternatives, which may hold patterns but no further braces
 *   <number>  <u32>       a positive decimal without leading zeros; the second below 2^32
 *   <label>               letters, digits and inner hyphens, as in a host name
 *   \xNN  \c              the byte NN; the punctuation character c
 *
 * Matching follows all alternatives at once, so no pattern takes exponential time. */
const char *pattern_fault(struct op_name pattern);               /* NULL: it is valid */
bool pattern_match(struct op_name pattern, struct op_name name); /* the pattern must be valid */
bool pattern_is_literal(struct op_name pattern);                 /* it matches only its own text */
/* The one name that a valid pattern matches, which may have escapes. False: there are others. */
bool pattern_only_name(struct op_name pattern, char ret[LIMIT_NAME + 1]);

/* --- rule_place.c */

struct rule_bits {
        uint64_t words[RULE_PATTERNS_MAX / 64];
};

static inline bool rule_bit(const struct rule_bits *b, unsigned i) {
        return (b->words[i / 64] >> (i % 64)) & 1;
}

/* What holds at a path, which need not exist. */
struct rule_place {
        unsigned depth;
        struct rule_bits below;  /* anchored patterns that can still match further down */
        struct rule_bits unique; /* lines under which the last name must be unique */
        struct rule_forced forced;
        uint32_t add;
        bool quiet; /* a request to change a forced value succeeds, and the value stays */
        bool plain;
        uint64_t lock_after_ms; /* not 0: a directory here is a lock */
};

struct rule_place place_root(const struct rule_set *set);
struct rule_place place_step(const struct rule_set *set, const struct rule_place *parent,
                             struct op_name name);
struct rule_place place_in(const struct rule_set *set, const struct inode *dir,
                           struct op_name name);
struct rule_place place_of(const struct rule_set *set, const struct entry *e); /* NULL: the root */
struct rule_place place_of_path(const struct rule_set *set, const char *path);
/* Nothing below either depends on which of the two it is under. */
bool places_alike_below(const struct rule_place *a, const struct rule_place *b);

struct rule_attrs {
        uint32_t mode, uid, gid;
};
struct rule_attrs place_force(const struct rule_place *p, struct rule_attrs attrs);
bool place_forbids_acls(const struct rule_place *p, uint32_t mode);

static inline bool place_forbids_type(const struct rule_place *p, uint32_t mode) {
        return p->plain && !S_ISREG(mode) && !S_ISDIR(mode);
}

static inline bool place_is_unique(const struct rule_set *set, const struct rule_place *p,
                                   unsigned line, uint32_t mode) {
        const uint32_t type = set->lines[line].type;

        return rule_bit(&p->unique, line) && (type == 0 || type == (mode & S_IFMT));
}

static inline bool place_is_lock(const struct rule_place *p, uint32_t mode) {
        return p->lock_after_ms > 0 && S_ISDIR(mode);
}

static inline struct rule_attrs rule_attrs_of(const struct inode *in) {
        return (struct rule_attrs){in->mode, in->uid, in->gid};
}

static inline bool rule_attrs_equal(struct rule_attrs a, struct rule_attrs b) {
        return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid;
}

static inline struct op_name entry_name(const struct entry *e) {
        return (struct op_name){e->name, e->len};
}

/* --- rule_xattr.c */

void xattrs_each_rule(const struct xattrs *x, rule_fn fn, void *ctx);

enum { XATTRS_RESERVED = 1, XATTRS_ACL = 2, XATTRS_OTHER = 4 };
unsigned xattr_class(struct op_name name);
bool xattrs_have(const struct xattrs *x, unsigned classes);
/* In place, so it cannot fail. *x becomes NULL if nothing remains. */
void xattrs_remove(struct xattrs **x, unsigned classes);
struct xattrs *xattrs_without(const struct xattrs *x, unsigned classes); /* a copy */
/* These two replace *x. -ENOMEM. */
errint_t xattrs_set(struct xattrs **x, struct op_name name, const void *value, size_t len);
errint_t xattrs_add_reserved(struct xattrs **x, const struct xattrs *from);
