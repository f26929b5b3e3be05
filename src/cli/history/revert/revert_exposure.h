/* revert_exposure.h: hands a revert to the check for exposure. Access that users had at the moment
 * to which it goes back is no gain, so the undo of a chmod needs no consent. But a directory may
 * have been opened since, or may be reopened over files that were written while it was closed.
 * Main thread only. */
#pragma once

#include "restoration.h"

/* Returns 0 if the revert may go on, and else an exit status. */
int revert_exposure_ask(const struct restoration *r, bool dry_run);
/* Whether a rename takes a file out of a private directory before the transaction has restored or
 * deleted it, so that others could get at its present bytes in between. */
bool revert_exposure_by_renames(const struct restoration *r);
