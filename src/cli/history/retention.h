/* retention.h: the question that `coterie set` asks before it lowers a limit of the history. */
#pragma once

#include "cli.h"

/* For one valid NAME=VALUE. Returns an exit status, after printing one line if it is not 0. */
int retention_confirm(const struct cli *cli, const char *assignment);
