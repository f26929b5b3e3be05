/* chunk_cache.h: the chunks that were read last, for readers of slices, who come back to a chunk
 * several times. Private to repo. */
#pragma once

#include "repo/chunks.h"

struct chunk_cache;
struct chunk_cache *chunk_cache_new(struct chunks *c);
void chunk_cache_free(struct chunk_cache *cache);
/* As chunks_get, but it gives only `data` and `len`, and does not read a bad chunk again. */
bool chunk_cache_get(struct chunk_cache *cache, const struct repo_id *id, struct chunk *ret);
