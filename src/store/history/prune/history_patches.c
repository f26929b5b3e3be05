/* history_patches.c: see history_patches.h. history_format.c has the layout. */
#include "history_patches.h"

#include "core/limits.h"

struct patch_cursor {
        struct dec d;
        uint64_t keep, size;
        uint64_t from, to; /* of the current range; UINT64_MAX after the last */
        const uint8_t *bytes;
};

static struct patch_cursor cursor_of(const uint8_t *patch, size_t len) {
        struct patch_cursor c = {0};

        dec_init(&c.d, patch, len);
        c.keep = dec_varint(&c.d);
        c.size = dec_at_most(&c.d, LIMIT_FILE_SIZE_MAX);
        return c;
}

/* Returns the first offset from `at` on that the patch has a byte for. */
static uint64_t seek(struct patch_cursor *c, uint64_t at) {
        while (c->to <= at) {
                size_t len = 0;
                if (dec_left(&c->d) > 0) {
                        c->from = c->to + dec_at_most(&c->d, c->size - c->to);
                        c->bytes = dec_bytes(&c->d, (size_t)(c->size - c->from), &len);
                        c->to = c->from + len;
                }
                if (len == 0 || c->d.err < 0)
                        c->from = c->to = UINT64_MAX;
        }
        return MAX_OF(c->from, at);
}

bool patches_join(uint8_t **older, uint64_t *older_len, const uint8_t *newer, size_t newer_len) {
        struct patch_cursor a = cursor_of(*older, *older_len), b = cursor_of(newer, newer_len);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, 4 * PATCHES_JOIN_MAX);
        enc_varint(&e, MIN_OF(a.keep, b.keep));
        enc_varint(&e, a.size);
        for (uint64_t end = 0;;) {
                const uint64_t in_a = seek(&a, end), in_b = seek(&b, end);
                const uint64_t b_limit = MIN_OF(in_a, a.keep), from = in_b < b_limit ? in_b : in_a;
                const struct patch_cursor *c = from == in_a ? &a : &b;
                if (from == UINT64_MAX)
                        break;
                enc_varint(&e, from - end);
                end = c == &a ? a.to : MIN_OF(b.to, b_limit);
                enc_bytes(&e, c->bytes + (from - c->from), end - from);
        }
        if (a.d.err < 0 || b.d.err < 0 || e.err < 0)
                return false;
        free(*older);
        *older = steal_pointer(&e.data);
        *older_len = e.len;
        return true;
}
