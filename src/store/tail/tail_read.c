/* tail_read.c: see tail.h. */
#include "tail.h"

#include "swap.h"
#include "tail_rows.h"

struct tail_reader {
        struct home *home;
        struct home_meta *meta;
        struct enc prefix; /* after a frame: its rows */
};

static errint_t unpack_frame(void *reader, const struct tail_frame *frame) {
        struct tail_reader *x = reader;
        CLEANUP(enc_done) struct enc rows;
        errint_t r = 0;

        enc_init(&rows, TAIL_RAW_MAX);
        if (frame->number == 1)
                r = home_read_tail_prefix(x->home, &x->prefix);
        uint8_t *raw = enc_space(&rows, frame->raw_len);
        const struct zstd_prefix prefix = {x->prefix.data, x->prefix.len};
        if (r == 0)
                r = rows.err
                            ?: decompress_zstd_after(prefix, frame->body, frame->len, raw,
                                                     rows.len);
        SWAP(x->prefix, rows);
        return r;
}

static errint_t apply_frame(void *reader, const struct tail_frame *frame) {
        struct tail_reader *x = reader;
        errint_t r = unpack_frame(x, frame);

        if (r == 0 && frame->number == 1) /* the transaction is never committed */
                r = home_begin(x->home);
        return r ?: tail_rows_put(x->home, x->meta, x->prefix.data, x->prefix.len);
}

static errint_t note_seq(void *reader, const struct tail_frame *frame) {
        struct tail_reader *x = reader;
        errint_t r = unpack_frame(x, frame);

        if (r == 0)
                x->meta->pos.seq = tail_rows_seq(x->prefix.data, x->prefix.len);
        return r;
}

static errint_t count_frame(void *n, const struct tail_frame *frame) {
        *(unsigned *)n = frame->number;
        return 0;
}

static errint_t each_frame(struct home *h, const struct home_meta *meta, tail_frame_fn fn,
                           void *ctx) {
        const struct tail_base base = tail_base_of(meta);
        CLEANUP(home_tail_done) struct home_tail tail = {0};

        if (meta->clean) /* the tables have everything */
                return 0;
        errint_t r = home_read_tail(h, &tail);
        return r < 0 ? r : tail_each_frame(&tail, &base, fn, ctx);
}

static errint_t read_frames(struct home *h, struct home_meta *meta, tail_frame_fn fn) {
        struct tail_reader reader = {.home = h, .meta = meta};

        enc_init(&reader.prefix, TAIL_RAW_MAX);
        errint_t r = each_frame(h, meta, fn, &reader);
        enc_done(&reader.prefix);
        return r == -EMSGSIZE ? -EBADMSG : r;
}

errint_t tail_apply(struct home *h, struct home_meta *meta) {
        errint_t r = read_frames(h, meta, apply_frame);

        return r == -ENOENT ? 0 : r;
}

errint_t tail_position(struct home *h, const struct home_meta *meta, uint64_t *ret_seq) {
        struct home_meta last = *meta;
        errint_t r = read_frames(h, &last, note_seq);

        if (r == 0)
                *ret_seq = last.pos.seq;
        return r;
}

uint64_t tail_last_seq(struct home *h, const struct home_meta *meta) {
        uint64_t seq = 0;

        (void)tail_position(h, meta, &seq);
        return seq;
}

bool tail_has_frames(struct home *h, const struct home_meta *meta, unsigned n) {
        unsigned found = 0;
        errint_t r = each_frame(h, meta, count_frame, &found);

        return (r == 0 || r == -ENOENT) && found == n;
}
