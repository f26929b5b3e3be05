/* counters.h: the version counters of the configuration files that clients cache.
 *
 * Guarded by the state's lock: they move in the same critical section as the tree, so a client that
 * is granted a lock afterwards cannot see an old counter. */
#pragma once

#include "core/tree.h"

struct counters;

struct counters *counters_new(const struct tree *t);
void counters_free(struct counters *c);
void counters_update(struct counters *c, const struct tree *t);
void counters_replaced(struct counters *c, const struct tree *t); /* by another tree: all move */
/* Appends `"PATH": N,` and a newline for each. */
void counters_json(const struct counters *c, struct enc *out);
