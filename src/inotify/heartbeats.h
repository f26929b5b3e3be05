/* heartbeats.h: recognizes the names that change every few seconds.
 *
 * A search for watchers reads every descriptor of every process. For such a name it would run all
 * day, so the herald replays its changes as if somebody watched. Watchers get the same events
 * either way. Two kinds of changes still wait for a search: those of programs, because the replay
 * of a write makes execve(2) fail with ETXTBSY, and bursts, which one search settles more cheaply.
 *
 * A *beat* is a few changes of one name after a pause. A numeric extension does not count as part
 * of the name, so that NAME.tmp.PID is recognized too.
 *
 * Private to the herald's thread. */
#pragma once

#include "base/base.h"

struct heartbeats;

struct heartbeats *heartbeats_new(void);
void heartbeats_free(struct heartbeats *b);
/* Records a change, and returns whether it belongs to a heartbeat. */
bool heartbeats_note(struct heartbeats *b, uint64_t dir, const char *name, bool is_program,
                     uint64_t now_ms);
