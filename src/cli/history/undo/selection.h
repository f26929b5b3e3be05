/* selection.h: the undo of the changes that a person has picked from the list by their numbers.
 *
 * It refuses if another change is in the way (obstacles.h). Otherwise it shows the changes and
 * every path that it would touch, and asks once more. Main thread only. */
#pragma once

#include "history/revert/revert.h"
#include "menu.h"

/* `numbers`: as answer_parse gives them. `options` has those of the command, and `seen`. Call it at
 * most once for a menu. Prints the result, and returns the exit status. */
int selection_undo(struct menu *m, uint32_t numbers, const struct revert_request *options);
