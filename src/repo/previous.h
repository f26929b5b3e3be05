/* previous.h: finds where an earlier backup has the bytes of an inode. Its answers are hints, which
 * the caller compares with the tree; so a damaged or unrelated backup costs only space. It leaves
 * no line. Private to repo. */
#pragma once

#include "chunk_cache.h"
#include "repo/index.h"

struct previous;
/* Takes the best backup of this tree, or else of any. NULL: there is none. */
struct previous *previous_open(struct chunks *c, uint64_t tree);
void previous_free(struct previous *p);
struct chunk_cache *previous_cache(const struct previous *p);

struct previous_bytes {
        struct repo_id id;
        size_t chunk_len, start;
        const uint8_t *data; /* at `start`; valid until the cache is used again */
        size_t len;          /* at least 1 */
};
/* SECTION_INODES: the inode's item. SECTION_CONTENT: its data from `offset` on, not counting holes,
 * as far as it lies in one chunk. */
bool previous_find(struct previous *p, enum index_section section, uint64_t ino, uint64_t offset,
                   struct previous_bytes *ret);
