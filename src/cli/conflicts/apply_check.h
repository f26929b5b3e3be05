/* apply_check.h: the refusals before `conflicts apply` changes the tree: for a read-only mount, and
 * for exposure. Main thread only. */
#pragma once

#include "apply.h"

/* `records`: the struct stored_conflict of the paths that will be written or removed. Returns 0 if
 * the command may go on, and else an exit status. */
int apply_check(const struct apply_target *target, const struct conflict_dir *dir,
                const GPtrArray *records);
