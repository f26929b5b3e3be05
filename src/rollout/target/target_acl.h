/* target_acl.h: the ACLs of installed files. Pure, any thread. */
#pragma once

#include "base/codec.h"
#include "rollout/target_files.h"

/* Whether the node has an access ACL. If so, its group bits are the mask, and *ret_mode, which may
 * be NULL, gets the mode with what the file's group may really do. */
bool acl_is_present(const struct txn_node *node, uint32_t *ret_mode);
/* Appends the xattrs for a file of this mode that replaces `local`: its security label and, with
 * `keeps_acl`, an ACL that grants the named users and groups what they had. */
void acl_carry_over(const struct target_file *local, uint32_t mode, bool keeps_acl, struct enc *e);
/* Whether the ACL of `a` lets a named user or group do what that of `b` does not. */
bool acl_grants_more(const struct txn_node *a, const struct txn_node *b);

/* Appends the node's access ACL as an xattr. If it has none, that is the ACL which equals its mode,
 * and setting it removes any other. */
void acl_append(const struct txn_node *node, struct enc *e);
bool acl_equal(const struct txn_node *a, const struct txn_node *b); /* also if neither has one */
/* Whether the ACL lets somebody but the owner read or search more or less than others may. */
bool acl_decides_reading(const struct txn_node *node);
/* The mode for a copy without the ACL: it grants nobody more than the ACL does. */
uint32_t acl_mode_without(const struct txn_node *node);
