/* gaps.h: explains why a path's version is missing, if pruning has left a gap there. */
#pragma once

#include "session.h"

/* Names the positions on both sides of the gap that holds FROM or TO of the session's last request.
 * NULL if there is none; g_free it. */
char *gaps_neighbors_text(const struct session *s, const char *path);
