/* tail_header.h (private to store): what every version of the tail begins with. Pure.
 *
 *   u8 version, u64 generation, u64 base, u16 number, u32 length of the body, u32 raw length,
 *   u32 CRC of the body, u32 CRC of the database's id and the header; then the body
 *
 * A reader refuses a header of an unknown version, unless its number is 0 or its base is another.
 */
#pragma once

#include "home/home.h"

#define TAIL_HEADER_SIZE 35u
#define TAIL_RAW_MAX     (2 * MIB) /* of a frame's body, before compression */

/* The checkpoint that frames follow. */
struct tail_base {
        uint8_t database_id[16];
        uint64_t generation; /* see files/pairing.h; 0: unknown */
        uint64_t history;    /* the low half, which identifies the position */
};
struct tail_base tail_base_of(const struct home_meta *meta);

struct tail_frame {
        unsigned number; /* from 1 */
        const uint8_t *body;
        size_t len, raw_len;
};
typedef errint_t (*tail_frame_fn)(void *ctx, const struct tail_frame *frame);

struct tail_header {
        unsigned version;
        uint64_t generation, history;
        struct tail_frame frame;
        uint32_t body_crc;
};

/* Appends the header and the body. */
void tail_header_encode(const struct tail_base *base, unsigned version,
                        const struct tail_frame *frame, struct enc *e);
/* False: there is no header of this database at `p`. */
bool tail_header_decode(const uint8_t *p, const struct tail_base *base, struct tail_header *ret);
/* `room` is what may be read from the header on. */
bool tail_header_has_body(const struct tail_header *h, size_t room);
/* True: a checkpoint has written it after the tables were copied. */
bool tail_header_is_later(const struct tail_header *h, const struct tail_base *base);
