/* administrator.h: what happens to the cluster `hosts`: the moves of an administrator, one at a
 * time.
 *
 * A move shuts a host down, cuts its power or boots it; stops, starts, pauses or resumes a daemon;
 * restarts corosync; enters or leaves local mode; forces a quorum; splits or joins the network;
 * switches the voter; gives the voter a directory in the tree, or removes it; or makes a disk slow
 * or fast again. Most moves are drawn, and some follow a story of a host that returns.
 *
 * The cluster then has time to settle, and manual.h judges the result. Before the next move, some
 * of the nodes that can write do so for a while. So each tree is known when a move begins. */
#pragma once

#include "sim.h"

#define ADMINISTRATOR_TICKS 600000u /* the default length of a run, for about 60 moves */

struct administrator *administrator_start(struct sim *s);
void administrator_end(struct sim *s); /* takes the hosts out of local mode; see also nemesis_end */
void administrator_free(struct administrator *a); /* NULL is fine */
