/* publish_guards.h: what `coterie service publish` refuses because of the local files alone: a part
 * of a change that would break the other nodes without the rest. Main thread only. */
#pragma once

#include "selection.h"

/* NULL, or a problem to g_free. `wanted` is what the tree would install (target_take). */
char *publish_guards_check(const struct selection *s, const char *mountpoint, GTree *wanted);
