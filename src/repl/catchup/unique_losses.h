/* unique_losses.h (private to repl): the losses that a comparison path by path cannot see.
 *
 * A name that a `unique` rule covers, such as a guest's id, counts as one path wherever its file
 * lies. If one side has moved that file and the other has removed it, neither tree has its old path
 * any more, and the new path looks like a plain creation. What tells the two apart is that both
 * sides have touched the old path. Pure. */
#pragma once

#include "fork.h"

/* Completes the list of losses_find. An entry whose name they have removed becomes contested. A
 * name that we have removed gets a contested removal where they have it now. */
void unique_losses_find(const struct fork *f, struct discarded *list);
