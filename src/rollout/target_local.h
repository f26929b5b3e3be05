/* target_local.h: lists what this node has in its targets. Problems are as in target.h. Main thread
 * only. */
#pragma once

#include "rollout/target_plan.h"

/* Adds the entry for this path, unless it is missing. */
errint_t local_add(GTree *files, const char *path, bool with_digest);
/* Lists the local files and makes the plan. An obstacle is a problem. */
char *local_plan(GTree *installed, GTree *wanted, struct target_plan *ret);
