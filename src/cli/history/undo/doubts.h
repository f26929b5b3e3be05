/* doubts.h: whether the last change is clearly the one that `undo --yes` is meant for. Nobody has
 * seen it, and the rules of grouping.h can take somebody else's work, too much or too little.
 * Main thread only. */
#pragma once

#include "history/list/recent.h"

/* Returns why the change is in doubt, or NULL; g_free it. `adjoining`: as change_adjoining gives.
 */
char *doubts_find(const struct recent *r, const struct user_change *c, const GPtrArray *adjoining);
/* Whether another change was still under way when this one began. */
bool doubts_overlaps_another(const struct recent *r, const struct user_change *c);
