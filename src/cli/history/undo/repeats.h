/* repeats.h: which changes share a line in the list of `coterie undo` (menu.h).
 *
 * A line is a run of changes that one person has made to the same paths, with one program on one
 * node. Any other change ends the run, so that the list keeps the order of events. Two exceptions
 * keep heartbeats from filling it:
 *
 * - A change that is made often, which is three times or more, goes on past changes to other paths.
 * - It also goes on past another such change to its own paths, if neither was made from a login.
 *
 * No I/O. */
#pragma once

#include "history/list/recent.h"

/* The lines for r->changes, ordered by their newest changes. Each is an array of struct
 * user_change, newest first. It stops at the change that would begin line `lines_max` + 1. Unref
 * the result, which owns the lines. */
GPtrArray *repeats_fold(const struct recent *r, unsigned lines_max);
