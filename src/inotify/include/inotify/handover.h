/* handover.h: passes the changes that were not reported to watchers yet to the next daemon.
 *
 * For the thread that carries out the restart. Every function accepts a NULL herald. */
#pragma once

#include "base/codec.h"
#include "inotify/herald.h"

/* While paused, changes are queued but not replayed. */
void herald_pause(struct herald *h, bool on);
bool herald_is_paused(struct herald *h); /* the replay that was under way has ended */

/* Both need a herald that is paused. */
void herald_save(struct herald *h, struct enc *e);
void herald_load(struct herald *h, struct dec *d);
