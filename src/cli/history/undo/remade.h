/* remade.h: directories that a change has removed, and that somebody has made again since.
 *
 * The undo puts the old entries into the new directory, and leaves that as it is: its maker may
 * depend on its owner and mode. Entries that the removal never touched stay too. If the directory
 * is less private now, the revert refuses to expose the old files, as it does for any other.
 *
 * This does not apply if a rename took the old directory away or brought the new one, because the
 * entries that went along with it have no versions. Main thread only. */
#pragma once

#include "history/list/recent.h"

/* Takes such directories out of the paths of the `parts` (parts.h), so that these concern only the
 * entries that they have deleted. Returns the lines that tell the user so, or ""; g_free them. */
char *remade_leave_out(const struct recent *r, const GPtrArray *parts);
