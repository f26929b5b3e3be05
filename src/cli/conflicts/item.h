/* item.h: converts between the items of conflict records and states of paths. Main thread only. */
#pragma once

#include "core/discarded.h"
#include "mounted/mounted.h"

/* The results of these two borrow from the arguments. */
struct txn_node item_to_node(const struct discarded_item *x);
struct discarded_item item_from_state(const char *path, const struct mounted_state *s);
/* A missing path reads as DISCARDED_REMOVAL. Free the result with conflict_item_done. */
errint_t item_read(int root, const char *path, struct discarded_item *ret);
