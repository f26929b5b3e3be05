/* accounts.h: what this machine's user database says about the members of groups. It asks once for
 * each id. The functions fit the callbacks of gain.h. Main thread only. */
#pragma once

#include "gain.h"

struct accounts;
struct accounts *accounts_new(void);
void accounts_free(struct accounts *a);

size_t accounts_groups_of(void *accounts, uint32_t uid, uint32_t ret[GAIN_GROUPS_MAX]);
/* Whether the caller or root is a member, and nobody else is. A group without any member does not
 * count, since a service can be started with it. */
bool accounts_is_private_group(void *accounts, uint32_t gid);
