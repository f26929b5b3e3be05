/* rule_check.h: decides whether a set of changes to names keeps the rules. Private to core.
 *
 * Every operation that adds or moves a name describes what it is about to do, before it changes
 * anything: which entries go, and what arrives where. The answer is about the final state, so an
 * exchange or a transaction may pass through states that the rules forbid. */
#pragma once

#include "rule_set.h"

#include <glib.h>

struct rule_check {
        struct apply *apply;
        const struct rule_set *set; /* NULL: there are no rules, and every call does nothing */
        errint_t error;             /* the first refusal */
        size_t refused_tag;         /* of a name that is not unique */
        bool whole_tree, fix;       /* see rule_check_tree */
        rule_violation_fn report;
        void *report_ctx;
        GArray *unique_names, *fixes;
        GHashTable *leaving;
};

struct rule_check rule_check_begin(struct apply *a);
void rule_check_done(struct rule_check *c);

/* The entry is removed or replaced. */
void rule_check_remove(struct rule_check *c, const struct entry *e);
/* A new name, whose inode the caller has dealt with. The tag identifies it in a refusal. */
void rule_check_name(struct rule_check *c, const struct rule_place *p, struct op_name name,
                     uint32_t mode, size_t tag);
/* A new inode gets a name. Forces *attrs, and may replace *xattrs, which the caller owns. */
void rule_check_create(struct rule_check *c, const struct rule_place *p, struct op_name name,
                       struct rule_attrs *attrs, struct xattrs **xattrs);
/* An inode gets a further name. That never changes its owner or mode. */
void rule_check_link(struct rule_check *c, const struct rule_place *p, struct op_name name,
                     struct rule_attrs attrs, const struct xattrs *xattrs);
/* The entry moves, with everything below it. */
void rule_check_move(struct rule_check *c, const struct entry *e, const struct rule_place *to,
                     struct op_name name);
/* The whole tree comes under c->set. Every refusal is -EUCLEAN. */
void rule_check_tree(struct rule_check *c, bool fix);

/* 0, -ENOTUNIQ, -EPERM, -EXDEV, -EACCES or -EDQUOT; or -ENOMEM, which is fatal. */
errint_t rule_check_end(struct rule_check *c);
/* Gives existing inodes the owners and modes that their new places force. Cannot fail. */
void rule_check_commit(struct rule_check *c);
