/* unified.h: a unified diff of two contents, as diff(1) makes it. */
#pragma once

#include "cli.h"
#include "core/blob.h"

/* Prints it to standard output. For a terminal it is colored, and what the terminal would act on
 * is escaped. Returns 0, or the exit status after one line. */
int cli_unified_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                     const char *new_label, const struct blob *new);
