/* overview.h: the first lines of `coterie status`: whether this node can write, which nodes are
 * missing, and what to do. They are derived from the daemon's status report alone; `coterie doctor`
 * has the checks that ask corosync, the disk and the other nodes. */
#pragma once

#include "cli.h"

void overview_print(const json_t *status);
/* `member` is from the report's "members", or has "online": false. */
const char *overview_member_state(const json_t *member, bool quorate);
