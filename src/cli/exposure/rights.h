/* rights.h: the rights of a path's state, which are its mode, owner, group and ACLs.
 *
 * A function that changes xattrs puts the new ones into `arena`, and leaves the old bytes alone. So
 * the state stays valid until the arena is cleared. Pure, any thread. */
#pragma once

#include "base/acl.h"
#include "core/txn.h"

#include <glib.h>

struct acl_file rights_of(const struct txn_node *node); /* borrows from it */
/* A state that has only these rights, with its ACLs in the arena. */
struct txn_node rights_copy(GStringChunk *arena, const struct txn_node *node);
bool rights_equal(const struct txn_node *a, const struct txn_node *b);

/* Gives the node all rights of `from`; its other xattrs stay. */
void rights_take(GStringChunk *arena, struct txn_node *node, const struct txn_node *from);
/* Gives it one xattr of `from`, or removes it if that has none. */
void rights_take_xattr(GStringChunk *arena, struct txn_node *node, const struct txn_node *from,
                       const char *name);
/* Like chmod(2), which also changes an access ACL. */
void rights_set_mode(GStringChunk *arena, struct txn_node *node, uint32_t mode);
/* Lets all who are named in its access ACL, and may read, execute. The mask stays. */
void rights_let_readers_execute(GStringChunk *arena, struct txn_node *node);
/* Like open(2) or mkdir(2) in that directory, if it has a default ACL. */
void rights_inherit(GStringChunk *arena, struct txn_node *node, const struct txn_node *directory);

/* Like fs.protected_regular: whether a user other than `trusted` and `caller` has left the file in
 * a sticky, world-writable directory, and so would choose who gets its next content. */
bool rights_are_planted(const struct txn_node *node, const struct txn_node *directory,
                        uint32_t caller, uint32_t trusted);
