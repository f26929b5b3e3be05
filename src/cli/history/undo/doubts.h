/* doubts.h: whether `undo --yes` may take back the last change unseen, when it is typed at a prompt
 * or has --user. For scripts, see script.h. Main thread only. */
#pragma once

#include "history/list/recent.h"

/* Returns why the change is in doubt, or NULL; g_free it. `adjoining`: as change_adjoining gives.
 */
char *doubts_find(const struct recent *r, const struct user_change *c, const GPtrArray *adjoining);
