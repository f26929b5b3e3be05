/* restore_files.h: `coterie repo restore --to`: gives a backup, or some of its paths, to the
 * extractor. Main thread only. */
#pragma once

#include "repo/snapshot.h"
#include "session.h"

/* Prints the result, and returns the exit status. */
int restore_files(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                  bool dry_run);
