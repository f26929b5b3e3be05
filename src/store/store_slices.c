/* store_slices.c: a transaction's payload is written to the content file in one piece. Each file
 * then owns the bytes that are its content, like a packed one, so no checkpoint writes it again. */
#include "store_private.h"

struct slice_cursor {
        const struct oplog_extent *extent;
        uint32_t used; /* of that extent */
        size_t at;     /* in the payload */
};

/* The extents of the next `len` bytes, which is not 0. The caller frees them. */
static struct oplog_extent *take(struct slice_cursor *c, size_t len, uint32_t *ret_n) {
        struct oplog_extent *taken = NULL;
        uint32_t n = 0;

        c->at += len;
        while (len > 0) {
                uint32_t part = (uint32_t)MIN_OF(len, (size_t)(c->extent->length - c->used));
                taken = xrealloc(taken, (n + 1) * sizeof(*taken));
                taken[n++] = (struct oplog_extent){c->extent->offset + c->used, part};
                len -= part;
                c->used += part;
                if (c->used == c->extent->length) {
                        c->extent++;
                        c->used = 0;
                }
        }
        *ret_n = n;
        return taken;
}

/* Replay needs these bytes until a checkpoint covers the record. */
static void supersede_up_to(struct sqlite_store *s, struct slice_cursor *c, size_t end) {
        uint32_t n = 0;

        if (end == c->at)
                return;
        cleanup_free struct oplog_extent *skipped = take(c, end - c->at, &n);
        content_free_at(s->content, skipped, n, s->tick);
}

void track_slices(struct sqlite_store *s, const struct store_record *r,
                  const struct oplog_record *placed) {
        struct slice_cursor c = {.extent = placed->extents};

        for (size_t i = 0; i < r->changes->n_steps; i++) {
                const struct change_step *step = &r->changes->steps[i];
                const struct change *made = &r->changes->items[step->first];
                size_t len = step->stored_len;
                if (len == 0 || placement_of(made->size, made->size, len, true) == PLACE_INLINE)
                        continue; /* a small file belongs in its row */
                PRE(made->kind == CHANGE_INODE_NEW && step->stored_at >= c.at);
                supersede_up_to(s, &c, step->stored_at);
                struct file_piece p = {.seq = r->pos.seq,
                                       .base = true,
                                       .form = len < made->size ? FORM_ZSTD : FORM_RAW,
                                       .raw_len = made->size,
                                       .stored_len = len,
                                       .crc = crc32c(0, r->op->payload.data + c.at, len)};
                p.extents = take(&c, len, &p.n_extents);
                file_push(file_get(s, made->ino), &p);
        }
        supersede_up_to(s, &c, r->op->payload.len);
}
