/* flood.h: writers that fill the ring with large and small operations whenever a node catches up,
 * and the checker `arrival`, which counts what they get through before that node is a member. */
#pragma once

#include "node.h"

/* The machines' burst_bytes in such a run. All sizes are scaled down with it. */
#define FLOOD_BURST (256 * KIB)

/* Stops the last node, fills the tree and starts the node again. Release with free(). */
struct flood *flood_start(struct sim *s);
