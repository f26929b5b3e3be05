/* rollback.h: takes a failed change back, in one transaction. Main thread only. */
#pragma once

#include "reporter.h"

/* Gives the paths of the report's failure the state that they had at `good`, unless they have
 * changed since the failure, or that would change a path of a revert that stands. Notes the revert
 * in the report. Unless it is done, *ret_problem says why nothing was changed; g_free that. */
enum attempt rollback(struct reporter *reporter, struct position good, char **ret_problem);
/* Changes nothing, and calls `use` with the struct txn_entry that would give the paths their state
 * at `good`. Returns its result, or another problem to g_free. */
char *rollback_foresee(const struct view *view, const json_t *paths, struct position good,
                       char *(*use)(void *ctx, GArray *entries), void *ctx);
