/* altered.h: asks the history whether a service's paths hold something else than they once did.
 * Main thread only. */
#pragma once

#include "view.h"

/* Writes of the same content do not count. True also if the history cannot tell. Prints nothing. */
bool altered_since(const struct view *v, const struct path_set *paths, struct position since);
