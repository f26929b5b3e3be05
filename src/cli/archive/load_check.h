/* load_check.h (private to cli): hands an archive to the check for exposure, before `load` writes
 * to the current directory. Functions that return int return an exit status. Main thread only. */
#pragma once

#include "cli.h"

#include <archive_entry.h>

/* For a directory that has entries. Reads all headers of the archive, and leaves *fd at its start.
 * What cannot be read twice, such as a pipe, is copied into memory, and *fd is replaced by that. */
int load_check_archive(struct cli *cli, const char *into, int *fd);
/* For an empty directory that keeps its attributes in place of those of the archive's top
 * directory. Nothing else can do harm there. `begun`: earlier members have been written. */
int load_check_top(const struct cli *cli, struct archive_entry *top, bool begun);
