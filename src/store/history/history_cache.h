/* history_cache.h (private to store): unpacked blocks of one table, by the ids that lead to them.
 *
 * The versions of a path lie in as many blocks as it has versions, and those of the next path often
 * in the same ones. Without this cache, a listing would unpack a block for each version.
 *
 * The owner clears it whenever the table may change. The caller holds home_lock. */
#pragma once

#include "history_format.h"

/* All zeros is an empty cache. */
struct history_cache {
        GPtrArray *blocks; /* by key */
        size_t bytes;
        uint32_t evictions;
};
void history_cache_clear(struct history_cache *c);

/* The block with the lowest key of at least `id`, or NULL if the cache cannot tell. */
const struct history_block *history_cache_find(const struct history_cache *c, uint64_t id);
/* Takes over the block that a search for `id` has found, and leaves *block empty. Drops others
 * first, down to bytes_max. The result is valid until the next change of the cache. */
const struct history_block *history_cache_add(struct history_cache *c, uint64_t id,
                                              struct history_block *block, size_t bytes_max);
void history_cache_trim(struct history_cache *c, size_t bytes_max);
