/* strays.h: releases the locks that the table has for this node, but that no process here holds.
 *
 * Such a *stray* is left by an unlock that was refused or was discarded in a takeover, and by a
 * request that was granted after its caller had got an error. Other nodes would wait for it for as
 * long as this daemon runs.
 *
 * Once strays are suspected and the node is writable, an empty operation goes through the cluster.
 * Everything before it has then been applied or never will be, and the table is compared with the
 * grants (grants.h). A release that fails raises the suspicion again.
 *
 * Private to fs. Any thread; no lock may be held unless stated. */
#pragma once

#include "fs/fs.h"

void strays_suspect(struct fs *fs);
/* Another history was taken over. With the state's lock. */
void strays_replaced(struct fs *fs, const struct state *s);
/* Begins the comparison if strays are suspected. */
void strays_release(struct fs *fs);
