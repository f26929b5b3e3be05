/* sparse.c: see core/sparse.h. */
#include "core/sparse.h"

#include "core/limits.h"

static_assert(LIMIT_FILE_SIZE_MAX / BLOB_CHUNK <= OP_EXTENTS_MAX, "one edit describes any file");

struct extent sparse_next(const struct blob *b, uint64_t offset) {
        int64_t start = blob_next(b, offset, true);
        if (start < 0)
                return (struct extent){blob_size(b), 0, EXTENT_DATA};
        int64_t end = blob_next(b, (uint64_t)start, false);
        return (struct extent){(uint64_t)start, (uint64_t)(end - start), EXTENT_DATA};
}

errint_t sparse_from_blob(const struct blob *b, struct sparse *ret) {
        size_t allocated = (size_t)blob_allocated(b);
        struct sparse s = {
                .extents = try_malloc((allocated / BLOB_CHUNK + 1) * sizeof(struct extent)),
                .data = try_malloc(allocated + 1),
        };
        if (!s.extents || !s.data) {
                sparse_done(&s);
                return -ENOMEM;
        }
        struct extent x = sparse_next(b, 0);
        for (; x.length > 0; x = sparse_next(b, x.offset + x.length)) {
                s.extents[s.n_extents++] = x;
                s.len += blob_read(b, x.offset, s.data + s.len, (size_t)x.length);
        }
        POST(s.len == allocated);
        *ret = s;
        return 0;
}

void sparse_done(struct sparse *s) {
        free(s->extents);
        free(s->data);
        *s = (struct sparse){0};
}
