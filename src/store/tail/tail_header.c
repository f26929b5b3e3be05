/* tail_header.c: see tail_header.h. */
#include "tail_header.h"

struct tail_base tail_base_of(const struct home_meta *meta) {
        struct tail_base base = {.generation = meta->pairing.generation,
                                 .history = meta->history.lo};

        memcpy(base.database_id, meta->database_id, sizeof(base.database_id));
        return base;
}

static uint32_t header_crc(const struct tail_base *base, const uint8_t *header) {
        const uint32_t crc = crc32c(0, base->database_id, sizeof(base->database_id));

        return crc32c(crc, header, TAIL_HEADER_SIZE - 4);
}

void tail_header_encode(const struct tail_base *base, unsigned version,
                        const struct tail_frame *frame, struct enc *e) {
        const size_t start = e->len;

        enc_u8(e, (uint8_t)version);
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
}

bool tail_header_decode(const uint8_t *p, const struct tail_base *base, struct tail_header *ret) {
        struct dec d;

        dec_init(&d, p, TAIL_HEADER_SIZE);
        ret->version = dec_u8(&d);
        ret->generation = dec_u64(&d);
        ret->history = dec_u64(&d);
        ret->frame.number = dec_u16(&d);
        ret->frame.len = dec_u32(&d);
        ret->frame.raw_len = dec_u32(&d);
        ret->frame.body = p + TAIL_HEADER_SIZE;
        ret->body_crc = dec_u32(&d);
        return ret->version != 0 && dec_u32(&d) == header_crc(base, p);
}

bool tail_header_has_body(const struct tail_header *h, size_t room) {
        return h->frame.len <= room - TAIL_HEADER_SIZE &&
               crc32c(0, h->frame.body, h->frame.len) == h->body_crc;
}

bool tail_header_is_later(const struct tail_header *h, const struct tail_base *base) {
        return base->generation != 0 && h->generation > base->generation;
}
