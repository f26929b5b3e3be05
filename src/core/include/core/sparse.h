/* sparse.h: a blob's data without its holes, so that storing or copying a sparse file costs what
 * the file has allocated and not its size. Pure. */
#pragma once

#include "core/blob.h"

/* The first run of allocated chunks at or after `offset`. If there is none, an empty extent at the
 * end of the blob. */
struct extent sparse_next(const struct blob *b, uint64_t offset);

/* The arguments with which blob_edit rebuilds a blob from nothing. */
struct sparse {
        struct extent *extents;
        size_t n_extents;
        uint8_t *data; /* of all extents, concatenated */
        size_t len;
};

errint_t sparse_from_blob(const struct blob *b, struct sparse *ret); /* -ENOMEM */
void sparse_done(struct sparse *s);
