/* history_patch.c: the patches of history_format.h: varint bytes of the next content that stay,
 * varint size, then ranges to the end, each a varint gap and bytes. A chunk has at most one. */
#include "history_format.h"

static const uint8_t zeros[BLOB_CHUNK];

/* One chunk, padded with zeros to `len`; without a copy where the blob has it in one piece. */
static const uint8_t *chunk_at(const struct blob *b, uint64_t offset, size_t len, uint8_t *buffer) {
        const uint8_t *p = zeros;
        size_t n = blob_span(b, offset, &p);

        if (n == 0 || n >= len)
                return p;
        n = blob_read(b, offset, buffer, len);
        memset(buffer + n, 0, len - n);
        return buffer;
}

bool history_patch_encode(const struct blob *old, const struct blob *next, struct enc *e) {
        uint8_t old_buffer[BLOB_CHUNK], next_buffer[BLOB_CHUNK];
        uint64_t size = blob_size(old), end = 0;

        enc_varint(e, MIN_OF(size, blob_size(next)));
        enc_varint(e, size);
        for (uint64_t offset = 0; offset < size; offset += BLOB_CHUNK) {
                size_t from = 0, to = (size_t)MIN_OF(BLOB_CHUNK, size - offset);
                const uint8_t *a = chunk_at(old, offset, to, old_buffer);
                const uint8_t *b = chunk_at(next, offset, to, next_buffer);
                if (a == b || memcmp(a, b, to) == 0)
                        continue;
                while (a[from] == b[from])
                        from++;
                while (a[to - 1] == b[to - 1])
                        to--;
                enc_varint(e, offset + from - end);
                enc_bytes(e, a + from, to - from);
                end = offset + to;
        }
        if (end > 0 || size > blob_size(next))
                return true;
        enc_reset(e);
        return false;
}

errint_t history_patch_apply(const void *p, size_t n, struct blob *next, struct blob **ret) {
        g_autoptr(GArray) extents = g_array_new(FALSE, FALSE, sizeof(struct extent));
        cleanup_free uint8_t *data = try_malloc(n + 1);
        size_t len = 0;
        struct dec d;

        if (!data)
                return -ENOMEM;
        dec_init(&d, p, n);
        uint64_t keep = dec_varint(&d), size = dec_at_most(&d, LIMIT_FILE_SIZE_MAX), end = 0;
        while (d.err == 0 && dec_left(&d) > 0) {
                struct extent x = {.offset = end + dec_at_most(&d, size - end)};
                size_t length = 0;
                const uint8_t *bytes = dec_bytes(&d, (size_t)(size - x.offset), &length);
                if (!bytes || length == 0)
                        return -EBADMSG;
                memcpy(data + len, bytes, length);
                len += length;
                x.length = length;
                end = x.offset + length;
                g_array_append_val(extents, x);
        }
        if (d.err < 0 || keep > size)
                return -EBADMSG;
        return blob_edit(next, MIN_OF(keep, blob_size(next)), (void *)extents->data, extents->len,
                         data, len, size, ret);
}
