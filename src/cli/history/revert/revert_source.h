/* revert_source.h: the history as the source of a plan. It tells the review (plan/review.h) what
 * each path was at the moment to which a revert goes back, and which directories protected it then.
 * A directory may also be reopened over files that were written while it was closed.
 *
 * The functions return an exit status, after printing one line if it is not 0. Main thread only. */
#pragma once

#include "plan/review.h"
#include "restoration.h"

int revert_source_add(struct review *review, const struct restoration *r);
/* Whether a rename takes a file out of a private directory before the transaction has restored or
 * deleted it, so that others could get at its present bytes in between. */
int revert_source_try_renames(const struct restoration *r, bool *ret_exposes);
