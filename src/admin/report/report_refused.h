/* report_refused.h: the fenced processes and incomplete files of this node, with their remedies.
 *
 * Called by reports, from any thread. Nothing here waits for a disk or a process. */
#pragma once

#include "fs/fs.h"

#include <jansson.h>

/* Adds both lists and their totals to a status. With `public`, omits paths that not every user can
 * list. */
void report_refused(struct shared_state *state, struct fs *fs, bool public, json_t *status);
uint64_t report_fenced_count(struct fs *fs); /* processes */
