/* tail_ahead.h (private to store): a start whose log ends before the tail does.
 *
 * The log is then damaged, or a power cut has taken its end. The tail has a later state of the same
 * history, and the first checkpoint would erase it. So the store goes on from that state, as it
 * does from one that another node has sent. */
#pragma once

#include "core/state.h"

struct sqlite_store;

/* While opening, after a replay that has ended before the tail does. If the tail's state is sound,
 * it replaces `state`, and the next checkpoint writes all of it. Otherwise nothing changes,
 * whatever the tail holds. */
bool tail_take(struct sqlite_store *s, struct state *state);
