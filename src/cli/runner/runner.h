/* runner.h: keeps one service on this node in step with the tree. */
#pragma once

#include "cli.h"
#include "rollout/definition.h"

/* Returns when interrupted() says so. It outlasts the daemon, and logs to standard error. */
void runner_run(const struct cli *cli, const struct definition *d);
