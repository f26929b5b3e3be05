/* pong.h: the daemon's answer to the pings of `coterie doctor` (ctl/ping.h). For the main thread.
 */
#pragma once

#include "admin/nodekeys.h"

/* Call it when a node status arrives. */
void pong_answer(struct nodekeys *nodekeys);
