/* sweep.h: removes unused chunks, and keeps that apart from the publishing of a backup even where
 * flock(2) does not reach other machines. Private to repo.
 *
 * Neither side waits for the other, so a killed or paused command holds nobody up. Each first
 * creates something in tmp/ that its decisive rename needs, and then removes the other side's:
 *
 *   publishing                              sweeping
 *   1. write the index to tmp/              1. make a trash directory in tmp/
 *   2. remove all trash directories         2. remove all files in tmp/
 *   3. check that every chunk exists        3. read the indexes
 *   4. rename the index into backups/       4. rename each unused chunk into the trash; unlink it
 *
 * If the trash was made before step 2 of publishing, no chunk goes after step 3 has seen it.
 * Otherwise the sweep finds the index: in tmp/, and publishing fails, or in backups/. */
#pragma once

#include "repo/prune.h"

/* Steps 2 and 3 of publishing. */
errint_t sweep_protect(struct repo *r, const struct index *x);

/* Adds what it removes to the result. A dry run goes by the result's decisions, a real one by the
 * indexes that are left. If another command removes the trash, it warns and returns 0. */
errint_t sweep(struct chunks *c, bool dry_run, struct prune_result *result);
/* Removes one file, if it exists, and counts its bytes. */
errint_t sweep_file(struct repo *r, const char *path, bool dry_run, struct prune_result *result);
