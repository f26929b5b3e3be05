/* way_in.h: what lets a user go on changing the tree through a path that is no longer that user's.
 * Taking a directory back removes these (core/hand_over.h), and an older copy still has them.
 * Pure, any thread. */
#pragma once

#include "core/txn.h"

/* For a path that a rule takes from its owner at the origin. A symlink's `origin` has its content.
 * Returns the way in that `after` adds to `before`, in words; NULL if there is none. */
const char *way_in_find(const struct txn_node *before, const struct txn_node *after,
                        const struct txn_node *origin);
