/* revert_checks.h: the warnings, questions and refusals between preparing a revert and its
 * first step. */
#pragma once

#include "revert_state.h"

/* All of them, after revert_prepare. */
int revert_check(struct revert *r);
/* Sets r->undoable if the history can keep what the revert replaces. Otherwise warns and asks. */
int revert_check_undoable(struct revert *r);
/* Whether this run may end at another state than the interrupted one before it would have. */
bool revert_may_leave_unfinished(const struct revert *r);
