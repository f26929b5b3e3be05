/* history_evict.h (private to store): removes versions that were chosen by their ids.
 *
 * A path cannot keep a version from before one that it has lost in this way, so its older ones go
 * too. The caller holds home_lock, and has begun a transaction. */
#pragma once

#include "history_prune.h"

struct eviction;
struct eviction *eviction_new(void);
void eviction_free(struct eviction *e);
DEFINE_FREEP(eviction_free, struct eviction)

void eviction_add(struct eviction *e, const struct history_row *row);
/* Takes the versions out of their paths, for a contents_flush that is under way. */
errint_t eviction_detach(struct eviction *e, struct pruning *p);
/* Removes them with their contents, and so also the versions that need those. They must have been
 * added in the order of their ids. */
errint_t eviction_run(struct eviction *e, struct pruning *p);
