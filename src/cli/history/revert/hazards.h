/* hazards.h: the harm that a revert can do to the processes that use its files. Main thread. */
#pragma once

#include "restoration.h"

/* A replaced file is a new inode. Names each that is locked on any node, or open for writing on
 * this one; no node knows what is open on the others. */
void hazards_name_in_use(const struct restoration *r);
