/* rollback.h: takes a failed change back, in one transaction. Main thread only. */
#pragma once

#include "reporter.h"

/* Gives the paths of the report's failure the state that they had at `good`, unless they have
 * changed since the failure, or that would change a path of a revert that stands. Notes the revert
 * in the report. Unless it is done, *ret_problem says why nothing was changed; g_free that. */
enum attempt rollback(struct reporter *reporter, struct position good, char **ret_problem);
