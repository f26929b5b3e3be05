/* group_lookup.h: finds the number of control_group in the background. A directory service may
 * start after the daemon, or hang, and the mount must not wait for it. Main thread only. */
#pragma once

#include "base/base.h"

struct group_lookup;

/* Asks until the group is known, and then wakes `wake`. Waits a moment for the first answer. */
struct group_lookup *group_lookup_start(const char *name, int wake);
uint32_t group_lookup_result(const struct group_lookup *l); /* GROUP_NONE: not known yet */
void group_lookup_free(struct group_lookup *l);             /* does not wait; NULL is fine */
