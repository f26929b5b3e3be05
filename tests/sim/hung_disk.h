/* hung_disk.h: runs in which the disks of a minority take writes but complete no flush.
 *
 * The checker `waiting` bounds how long requests on the other nodes take, and `culprit` checks whom
 * the nodes expel and name. */
#pragma once

#include "node.h"

void hung_disk_start(struct sim *s);
