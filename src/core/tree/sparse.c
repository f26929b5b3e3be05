/* sparse.c: see core/sparse.h. */
#include "core/sparse.h"

#include "core/limits.h"

#include <string.h>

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

static void *grow(void *p, size_t *cap, size_t need, size_t item_size) {
        if (need <= *cap)
                return p;
        size_t more = MAX_OF(need, 2 * *cap);
        void *grown = realloc(p, more * item_size);
        if (grown)
                *cap = more;
        return grown;
}

errint_t sparse_append(struct sparse *s, uint64_t offset, const void *p, size_t n) {
        struct extent last = s->n_extents > 0 ? s->extents[s->n_extents - 1] : (struct extent){0};
        if (offset < last.offset + last.length || offset > LIMIT_FILE_SIZE_MAX ||
            n > LIMIT_FILE_SIZE_MAX - offset)
                return -EBADMSG;
        if (n == 0)
                return 0;
        struct extent *extents = grow(s->extents, &s->extents_cap, s->n_extents + 1, sizeof(last));
        if (!extents)
                return -ENOMEM;
        s->extents = extents;
        uint8_t *data = grow(s->data, &s->data_cap, s->len + n, 1);
        if (!data)
                return -ENOMEM;
        s->data = data;
        s->extents[s->n_extents++] = (struct extent){offset, n, EXTENT_DATA};
        memcpy(s->data + s->len, p, n);
        s->len += n;
        return 0;
}

errint_t sparse_to_blob(const struct sparse *s, uint64_t size, struct blob **ret) {
        return blob_edit(NULL, 0, s->extents, s->n_extents, s->data, s->len, size, ret);
}

void sparse_done(struct sparse *s) {
        free(s->extents);
        free(s->data);
        *s = (struct sparse){0};
}
