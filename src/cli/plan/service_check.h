/* service_check.h: runs the checks of this node's services on a change before it is sent. Private
 * to plan. Main thread only. */
#pragma once

#include "cli.h"
#include "core/txn.h"

/* For each service that the entries touch, unless --no-check was given. Returns an exit status,
 * after printing the cause and the check's output if it is not 0. */
int check_services(const struct cli *cli, const struct txn_entry *entries, size_t n);
