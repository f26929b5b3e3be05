/* apply_check.h: the refusals before `conflicts apply` changes the tree: for a read-only mount, and
 * for exposure. Main thread only. */
#pragma once

#include "apply_run.h"

/* `records`: the struct stored_conflict of the paths that will be written or removed. Returns 0 if
 * the command may go on, and else an exit status. */
int apply_check(const struct run *run, const GPtrArray *records);
