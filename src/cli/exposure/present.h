/* present.h: reads the modes, owners and ACLs that paths have now, on any filesystem. It follows no
 * symlink, and reads each path once, so its answers stay the same while a command writes there.
 * Paths are "/a/b", below one directory. Main thread only. */
#pragma once

#include "core/txn.h"

#include <glib.h>

struct present;
struct present *present_new(int top); /* the caller keeps the descriptor */
void present_free(struct present *p);
DEFINE_FREEP(present_free, struct present)

/* Saves reading a path that the caller has read anyway. */
void present_learn(struct present *p, const char *path, const struct txn_node *node);
/* Only these inodes of the top's filesystem have an ACL, so the others need not be asked. Takes
 * the set of uint64_t. */
void present_learn_acls(struct present *p, GHashTable *inodes);

/* The results of these belong to `p`. A path that cannot be reached has mode 0. One that was not
 * learned also has its mtime. */
const struct txn_node *present_rights(struct present *p, const char *path);
/* Those of the top's parents as struct acl_file, from the top down. In a tree they end with its
 * root, since other nodes have other directories above that. */
const GArray *present_above(struct present *p);

/* Of a symlink, to g_free; "" if it cannot be read. */
char *present_target(struct present *p, const char *path);

/* Once the top was found empty, all paths below it count as absent. */
bool present_is_empty(struct present *p, const char *directory);
/* The first failure, after which the results may be wrong; else 0. */
errint_t present_error(const struct present *p, const char **ret_path);
