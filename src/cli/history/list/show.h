/* show.h: what `coterie diff` prints, for other commands. Main thread only. */
#pragma once

#include "history/grouping.h"

/* Prints what the change has done at or below the session's path, up to the position `to`. With
 * `brief`, a large one gets only a hint. Returns an exit status, after printing why if it is not 0.
 */
int show_change(struct session *s, const struct user_change *c, struct position to, bool brief);
