/* parts.h: several changes that one undo takes back together.
 *
 * Each path returns to its state before the first of these changes that concerns it. One position
 * for all paths would not do: between two of the changes, somebody else may have edited a file that
 * only the later one touches, and that edit must stay.
 *
 * `parts` is an array of struct user_change, sorted by `before`. No I/O. */
#pragma once

#include "history/grouping.h"

void parts_sort(GPtrArray *parts);
/* The first that concerns the path, or NULL. */
const struct user_change *parts_first(const GPtrArray *parts, const char *path);

/* `changes` compares the beginning of all parts with the present, and `later` that of `part`. Moves
 * the paths for which that part decides into `changes`. Returns whether any of them now goes back
 * to another state. */
bool parts_overlay(const GPtrArray *parts, const struct user_change *part, GTree *later,
                   GTree *changes);
