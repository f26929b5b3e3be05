/* selection.h: the undo of the changes that a person has picked from the list by their numbers.
 *
 * It refuses if another change is in the way (obstacles.h). Otherwise it shows the changes and
 * every path that it would touch, and asks once more. Main thread only. */
#pragma once

#include "history/revert/revert.h"
#include "menu.h"

/* Whether these parts (parts.h) can be undone, for `y` as for numbers. They are changes of `r`,
 * which need not be the menu's own listing. Returns an exit status, after saying why if it is not
 * 0. */
int selection_judge(const struct menu *m, const struct recent *r, const GPtrArray *parts);

/* `chosen`: as answer_parse gives it. `options` has those of the command, and `seen`. Call it at
 * most once for a menu. Prints the result, and returns the exit status. */
int selection_undo(struct menu *m, const bool *chosen, const struct revert_request *options);
