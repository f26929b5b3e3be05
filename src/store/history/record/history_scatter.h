/* history_scatter.h (private to store): chooses the paths of a batch whose rows go into segments
 * (history_segments.h), if they are new.
 *
 * A row there takes longer to find. So a batch uses segments only for a flood of unique names: if
 * many names came and went within it, and their rows would lie apart in a large table. Then it uses
 * them for these names, and for the other ones that it has created in their directories, most of
 * which will soon be gone too.
 *
 * The caller holds home_lock. */
#pragma once

#include "history/prune/history_prune.h"

/* The versions of one path in a batch, oldest first. */
struct batch_path {
        struct pending *const *versions;
        size_t n;
};

/* `paths` has struct batch_path, by path. Moves the chosen ones to `chosen`, oldest first. */
errint_t scatter_choose(struct pruning *p, GArray *paths, GArray *chosen);
size_t scatter_capacity(const struct pruning *p); /* of a segment, in rows */
