/* list.h: hints from the list of versions, on standard error. They print nothing if the history
 * cannot be read. */
#pragma once

#include "session.h"

/* Names the target of the session's path, if that is a symlink and the target has changed after
 * `since` (a WHEN, or ""). With `entries`, does so for the symlinks in a directory too. False: it
 * named none. */
bool list_changed_targets(const struct session *s, const char *since, bool entries);
/* Names the first of s->links that led elsewhere at `since`, and then returns `exit`; else 0. */
int list_check_links(const struct session *s, const char *since, int exit);
