/* default_acl.h: passes the default ACL of the place that `coterie apply` writes to on to what it
 * copies there. ACLs in the source win, and nothing is inherited below them, so a copy of a subtree
 * comes back as it was. A second run gets the same result, and so finds nothing to change.
 *
 * Paths are those of the tree. Main thread. */
#pragma once

#include "core/txn.h"

struct default_acl;
/* Reads the ACL of the target or, if that has none, of its parent. `exact`: nothing inherits. */
struct default_acl *default_acl_new(int root, const char *target, bool exact);
void default_acl_free(struct default_acl *d);
DEFINE_FREEP(default_acl_free, struct default_acl)

/* Whether it was set on the target itself, rather than inherited from the parent. */
bool default_acl_is_own(const struct default_acl *d);
/* Adjusts the state that the source has for a path. Its xattrs may then point into `d`, until the
 * next call. */
errint_t default_acl_inherit(struct default_acl *d, const char *path, struct txn_node *node);
/* Lets the entries of a directory inherit, if it has a default ACL in this final state. */
void default_acl_pass_on(struct default_acl *d, const char *path, const struct txn_node *node);
