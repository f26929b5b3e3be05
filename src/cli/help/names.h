/* names.h: the names of nodes, services and settings, for completion. Main thread only. */
#pragma once

#include "cli.h"

/* Calls `found` for each name of that kind; `about` may be empty. `typed` is the beginning of the
 * word. A name that a shell would interpret is left out, and so is all that the daemon does not
 * tell at once. Nothing is printed. */
void names_list(const struct cli *cli, enum offer kind, const char *typed,
                void (*found)(void *ctx, const char *name, const char *about), void *ctx);
