/* restore_exact.h: `coterie repo restore --exact`: gives one path of a backup to a plan, which
 * makes that path of the running tree equal to it. Main thread only. */
#pragma once

#include "session.h"

/* Prints the result, and returns the exit status. */
int restore_exact(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                  bool dry_run);
