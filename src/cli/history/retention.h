/* retention.h: `coterie set` warns of a lower limit of the history; a bare age makes it ask. */
#pragma once

#include "cli.h"

/* For one valid NAME=VALUE. Returns an exit status, after printing one line if it is not 0. */
int retention_confirm(const struct cli *cli, const char *assignment);
