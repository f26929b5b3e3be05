/* chunk_set.h: distinct chunk ids, numbered in the order in which they were added. */
#pragma once

#include "repo/backups.h"

struct chunk_set;
struct chunk_set *chunk_set_new(void);
void chunk_set_free(struct chunk_set *s);
DEFINE_FREEP(chunk_set_free, struct chunk_set)

void chunk_set_add(struct chunk_set *s, const struct repo_id *id);
errint_t chunk_set_add_backup(struct chunk_set *s, struct repo *r, const struct backup *b);
size_t chunk_set_size(const struct chunk_set *s);
const struct repo_id *chunk_set_at(const struct chunk_set *s, size_t i);
size_t chunk_set_find(const struct chunk_set *s, const struct repo_id *id); /* SIZE_MAX: absent */
