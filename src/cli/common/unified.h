/* unified.h: a unified diff of two contents, made by diff(1). */
#pragma once

#include "cli.h"
#include "core/blob.h"

/* Prints it to standard output. Returns 0, or the exit status after one line. */
int cli_unified_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                     const char *new_label, const struct blob *new);
