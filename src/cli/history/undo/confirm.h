/* confirm.h: an undo that first lists its paths, and then asks. Main thread only. */
#pragma once

#include "history/revert/revert.h"

/* On a terminal, says that the list below is what the undo does, and not what the change did.
 * `name` is that of the change, such as "this change". */
void confirm_print_heading(const struct cli *cli, const char *name);
/* Prints what the undo would change. Returns whether it can be made; *ret_exit is set anyway.
 * `ret_count` may be NULL. */
bool confirm_list_paths(struct session *s, struct revert_request request, size_t *ret_count,
                        int *ret_exit);
/* After that list and a yes. Prints the result, and returns the exit status. */
int confirm_revert_as_listed(struct session *s, struct revert_request request);
/* All three, with the question. A dry run or a confirmed request asks nothing. */
int confirm_and_revert(struct session *s, struct revert_request request, const char *name);
