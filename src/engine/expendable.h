/* expendable.h (private to engine): the discarded changes that nobody has to decide on.
 *
 * The holder of a lock directory on the losing side has lost that lock, and programs keep writing
 * lazy paths anew. An idle host changes both all the time, so their records would raise an alarm
 * after every split. */
#pragma once

#include "lazy_paths.h"

/* Makes precautions of those items. Returns whether any other item raises an alarm. Takes the
 * state's lock. */
bool expendable_keep_quietly(struct shared_state *state, struct lazy_paths *lazy,
                             struct discarded *list);
