/* user_lease.h: the name of the lease that a user other than root takes for a path of the tree.
 *
 * It is an ordinary name, so members of any release keep it. It holds the uid, so a user can block
 * nobody else, not even the next owner of the directory. Pure, any thread. */
#pragma once

#include "base/base.h"

/* For 1000 and "/shop/public", "coterie.user.1000:shop:public". g_free it. With an empty path, it
 * names only the user. */
char *user_lease_name(uint32_t uid, const char *path);
/* Whether the name is one of that user's. */
bool user_lease_is_of(const char *name, uint32_t uid);
/* The reverse of user_lease_name: the path, to g_free. NULL: the name is no user's. */
char *user_lease_path(const char *name, uint32_t *ret_uid);
