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
        size_t extents_cap, data_cap; /* for sparse_append */
};

errint_t sparse_from_blob(const struct blob *b, struct sparse *ret); /* -ENOMEM */
/* For content that arrives in parts; begin with all zeros. Gaps become holes. -EBADMSG: the part
 * overlaps an earlier one or lies beyond the largest file. -ENOMEM. */
errint_t sparse_append(struct sparse *s, uint64_t offset, const void *p, size_t n);
errint_t sparse_to_blob(const struct sparse *s, uint64_t size, struct blob **ret);
void sparse_done(struct sparse *s);
