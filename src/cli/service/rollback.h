/* rollback.h: takes a failed change back, in one transaction. Main thread only. */
#pragma once

#include "view.h"

/* Gives the failure's paths the state that they had at `good`, unless they have changed since the
 * failure. Returns NULL, or why nothing was changed; g_free that. */
char *rollback(const struct view *v, const json_t *failure, const char *good);
