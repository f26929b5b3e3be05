/* present.h: reads the modes, owners and ACLs that paths have now, on any filesystem. It follows no
 * symlink, and reads each path once. Paths are "/a/b", below one directory. Main thread only. */
#pragma once

#include "base/acl.h"

#include <glib.h>

struct present;
struct present *present_new(int top); /* the caller keeps the descriptor */
void present_free(struct present *p);

/* Saves reading a path that is no directory. The ACL must outlive `p`. */
void present_learn(struct present *p, const char *path, struct acl_file rights);

/* The results of these belong to `p`. A path that cannot be reached has mode 0. */
struct acl_file present_rights(struct present *p, const char *path);
/* Those of the top's parents as struct acl_file, from the top down. In a tree they end with its
 * root, since other nodes have other directories above that. */
const GArray *present_above(struct present *p);
/* The default ACL of the nearest directory above the path that exists; NULL if that has none. */
const uint8_t *present_default_acl(struct present *p, const char *path, size_t *ret_len);

bool present_is_empty(struct present *p, const char *directory);
/* The first failure, after which the results may be wrong; else 0. */
errint_t present_error(const struct present *p, const char **ret_path);
