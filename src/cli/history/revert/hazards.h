/* hazards.h: the harm that a revert can do although it restores exactly what was. Main thread. */
#pragma once

#include "restoration.h"

/* Warns of the first restored or renamed file that users could read whom a directory kept out
 * then, and who cannot read its bytes now. Returns an exit status. */
int hazards_warn_exposed(const struct restoration *r, bool *ret_found);
/* Whether a rename takes a file out of a private directory before the transaction has restored or
 * deleted it, so that others could read its present bytes in between. */
bool hazards_renames_expose(const struct restoration *r);
/* A replaced file is a new inode. Warns of each that is locked on any node, or open for writing on
 * this one; no node knows what is open on the others. */
void hazards_warn_in_use(const struct restoration *r);
