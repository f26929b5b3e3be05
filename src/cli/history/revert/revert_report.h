/* revert_report.h: what a revert prints: its result, and the commands that finish it or
 * take it back. */
#pragma once

#include "revert_state.h"

/* The command that finishes an interrupted run; g_free it. */
char *revert_finishing_line(const struct revert *r);
/* Before the first of several steps. */
void revert_say_how_to_finish(const struct revert *r);
/* What stays as it is, or does not come back exactly. */
void revert_print_notes(const struct revert *r);
/* The changed paths, and the command that takes the revert back. */
void revert_print_result(const struct revert *r);
