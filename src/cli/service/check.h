/* check.h: runs the checks of this node's services on a change before it is sent. Main thread. */
#pragma once

#include "cli.h"
#include "core/txn.h"

#define OPTION_NO_CHECK OPTION("--no-check", "skip the checks of the services that use these paths")

/* For each service that the entries touch, unless --no-check was given. Returns an exit status,
 * after printing the cause and the check's output if it is not 0. */
int check_services(const struct cli *cli, const struct txn_entry *entries, size_t n);
