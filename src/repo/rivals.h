/* rivals.h (private to repo): the backups that "latest" may mean besides the best-ranked one.
 *
 * Indexes do not tell a clock that was set back from a database that was, nor a restored tree from
 * an unrelated one. The times of the inodes often do, so they are read in those cases. A backup
 * that they do not rule out is a rival. */
#pragma once

#include "repo/backups.h"

/* Returns pointers into `backups`, in order of rank. Unref the array. `evidence` is NULL, or has a
 * flag for each backup; those are set without which another backup would become a rival. */
GPtrArray *rivals_find(struct repo *r, GArray *backups, const struct backup *best, bool *evidence);
