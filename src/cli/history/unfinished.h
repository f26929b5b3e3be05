/* unfinished.h: the saves that were under way at a position. A revert to it leaves them half done.
 */
#pragma once

#include "session.h"

/* Path -> struct position, just before its save began; for the session's path and below. */
GHashTable *unfinished_at(struct session *s, struct position at);
/* Names them on standard error, with the command that goes back further. Returns whether a file is
 * half saved at that position, and not merely has a temporary one beside it. */
bool unfinished_warn(struct session *s, struct position at);
