/* unfinished.h: the saves that were under way at a position. A revert to it leaves them half done.
 * A daemon up to version 0.4.0 names none. */
#pragma once

#include "session.h"

/* Path -> struct position, just before its save began; for the session's path and below. */
GHashTable *unfinished_at(struct session *s, struct position at);
/* Names them on standard error, with the command that goes back further. False: there are none. */
bool unfinished_warn(struct session *s, struct position at);
