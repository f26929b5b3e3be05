/* adopt_excluded.h: tells in a dry run of `service adopt` what each --exclude leaves out. */
#pragma once

#include "cli.h"

/* Prints one line for a pattern, which is relative to the service's local directory. */
void adopt_excluded_print(const struct cli *cli, const char *node, const char *directory,
                          const char *pattern);
