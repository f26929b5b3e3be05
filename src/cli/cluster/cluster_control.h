/* cluster_control.h: the parts of `coterie cluster` that change how a running cluster works. Both
 * return the exit code. */
#pragma once

#include "cli.h"

int cli_cluster_upgrade(const struct cli *cli);
int cli_cluster_force_quorum(const struct cli *cli);
