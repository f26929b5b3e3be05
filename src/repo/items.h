/* items.h: reads the items in a chunk of names or inodes (docs/internals/format.md). Private to
 * repo. Pure.
 */
#pragma once

#include "repo/snapshot.h"

/* Each appends to a list that it keeps in order, and points into p. -EBADMSG. */
errint_t items_decode_names(const uint8_t *p, size_t n, GArray *entries /* struct image_entry */);
errint_t items_decode_inodes(const uint8_t *p, size_t n, uint64_t content_at,
                             GArray *inodes /* struct snapshot_inode */);
