/* tail_frames.c: see tail_frames.h. */
#include "tail_frames.h"

#define TAIL_VERSION 1u
#define HEADER_SIZE  35u
#define CHECKED_SIZE (HEADER_SIZE - 4)

static_assert(HOME_TAIL_SIZE % TAIL_CELL == 0, "the tail has whole cells");
static_assert(HOME_TAIL_SIZE / TAIL_CELL <= UINT16_MAX, "a frame's number has 16 bits");

struct header {
        unsigned version;
        uint64_t generation, history;
        struct tail_frame frame;
        uint32_t body_crc;
};

struct tail_base tail_base_of(const struct home_meta *meta) {
        struct tail_base base = {.generation = meta->pairing.generation,
                                 .history = meta->history.lo};

        memcpy(base.database_id, meta->database_id, sizeof(base.database_id));
        return base;
}

static uint32_t header_crc(const struct tail_base *base, const uint8_t *header) {
        const uint32_t crc = crc32c(0, base->database_id, sizeof(base->database_id));

        return crc32c(crc, header, CHECKED_SIZE);
}

static size_t padded_size(const struct tail_frame *frame) {
        return (HEADER_SIZE + frame->len + TAIL_CELL - 1) / TAIL_CELL * TAIL_CELL;
}

void tail_frame_encode(const struct tail_base *base, const struct tail_frame *frame,
                       struct enc *e) {
        static const uint8_t zeros[TAIL_CELL];
        const size_t start = e->len;

        enc_u8(e, TAIL_VERSION);
        enc_u64(e, base->generation);
        enc_u64(e, base->history);
        enc_u16(e, (uint16_t)frame->number);
        enc_u32(e, (uint32_t)frame->len);
        enc_u32(e, (uint32_t)frame->raw_len);
        enc_u32(e, frame->len > 0 ? crc32c(0, frame->body, frame->len) : 0);
        if (e->err < 0)
                return;
        enc_u32(e, header_crc(base, e->data + start));
        enc_raw(e, frame->body, frame->len);
        enc_raw(e, zeros, padded_size(frame) - HEADER_SIZE - frame->len);
}

/* False: the cell does not begin with a header. */
static bool header_decode(const uint8_t *cell, const struct tail_base *base, struct header *ret) {
        struct dec d;

        dec_init(&d, cell, HEADER_SIZE);
        ret->version = dec_u8(&d);
        ret->generation = dec_u64(&d);
        ret->history = dec_u64(&d);
        ret->frame.number = dec_u16(&d);
        ret->frame.len = dec_u32(&d);
        ret->frame.raw_len = dec_u32(&d);
        ret->frame.body = cell + HEADER_SIZE;
        ret->body_crc = dec_u32(&d);
        return ret->version != 0 && dec_u32(&d) == header_crc(base, cell);
}

static bool is_later(const struct header *h, const struct tail_base *base) {
        return base->generation != 0 && h->generation > base->generation;
}

static bool cell_is_unused(const uint8_t *cell, const struct tail_base *base) {
        static const uint8_t zeros[TAIL_CELL];
        struct header h;

        if (!header_decode(cell, base, &h))
                return memcmp(cell, zeros, TAIL_CELL) == 0;
        return h.frame.number == 0 && !is_later(&h, base) &&
               memcmp(cell + HEADER_SIZE, zeros, TAIL_CELL - HEADER_SIZE) == 0;
}

size_t tail_bytes_in_use(const uint8_t *tail, const struct tail_base *base) {
        size_t end = HOME_TAIL_SIZE;

        while (end > 0 && cell_is_unused(tail + end - TAIL_CELL, base))
                end -= TAIL_CELL;
        return end;
}

/* `room` is what the tail has from the header on. */
static bool is_complete(const struct header *h, size_t room) {
        return h->frame.len <= room - HEADER_SIZE &&
               crc32c(0, h->frame.body, h->frame.len) == h->body_crc;
}

errint_t tail_each_frame(const uint8_t *tail, const struct tail_base *base, tail_frame_fn fn,
                         void *ctx) {
        unsigned expected = 1;

        for (size_t at = 0; at < HOME_TAIL_SIZE; at += TAIL_CELL) {
                struct header h;
                if (!header_decode(tail + at, base, &h))
                        continue;
                if (is_later(&h, base))
                        return -EBADMSG;
                if (h.frame.number == 0 || h.history != base->history)
                        continue;
                if (h.version != TAIL_VERSION)
                        return -ENOTSUP;
                if (h.frame.number != expected || h.frame.raw_len > TAIL_RAW_MAX)
                        return -EBADMSG;
                if (!is_complete(&h, HOME_TAIL_SIZE - at))
                        continue;
                errint_t r = fn(ctx, &h.frame);
                if (r < 0)
                        return r;
                expected++;
                at += padded_size(&h.frame) - TAIL_CELL;
        }
        return 0;
}
