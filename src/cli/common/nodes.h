/* nodes.h: the names of nodes, for reports that have only their ids. Main thread only. */
#pragma once

#include "cli.h"

/* The name that the node has today; its id if the daemon knows none. The result is printable, and
 * lasts until the process ends. Asks the daemon at most once for each id. */
const char *node_name(const struct cli *cli, uint64_t id);
/* For a column that scripts read: node_name if standard output is a terminal, else the id. */
const char *node_listed(const struct cli *cli, uint64_t id);
/* To follow the word "node": the id, and on a terminal also the name that the daemon's status
 * report has, as in "3 (three)". */
const char *node_described(const json_t *status, uint64_t id);
