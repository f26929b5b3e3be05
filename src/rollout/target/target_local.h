/* target_local.h: lists what this node has in its targets. Problems are as in target.h. Main thread
 * only. */
#pragma once

#include "rollout/target_plan.h"

/* Adds the entry for this path, unless it is missing. */
errint_t local_add(GTree *files, const char *path, bool with_digest);
/* Lists the local files and makes the plan. An obstacle is a problem. */
char *local_plan(GTree *installed, GTree *wanted, struct target_plan *ret);
/* Whether a file below this directory was not installed as it is. Without `private_too`, one that
 * only its owner can reach does not count. */
bool local_has_own(GTree *installed, const char *directory, bool private_too);

#define SYSTEM_ID_MAX 999U

/* Packages get ids from 100 to 999 in the order of their installation (Debian Policy 9.2.2), so two
 * such ids can be the same account on two nodes. */
static inline bool target_ids_may_be_one(uint32_t a, uint32_t b) {
        return MIN_OF(a, b) >= 100 && MAX_OF(a, b) <= SYSTEM_ID_MAX;
}
