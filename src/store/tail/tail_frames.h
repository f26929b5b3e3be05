/* tail_frames.h (private to store): the layout of the tail. Pure.
 *
 * The tail is a series of cells of 64 bytes. A frame is a header and a body, padded to whole cells.
 * A blank is a header without a body; it fills each cell that a checkpoint has erased.
 *
 *   header  u8 version (1), u64 generation, u64 base, u16 number, u32 length of the body,
 *           u32 raw length, u32 CRC of the body, u32 CRC of the database's id and the header
 *
 * A program that copies the file reads its pages one after the other, and a power cut keeps any of
 * the sectors. So a reader can find these cases:
 *
 * - The last frame is incomplete. It was being appended, and the state before it counts.
 * - Frames have another base. They are left from an earlier checkpoint, and are ignored.
 * - A frame follows one that is missing, or a header has a later generation than the tables. The
 *   copy then lacks changes of unknown age, and is refused. */
#pragma once

#include "home/home_tail.h"

#define TAIL_CELL    64u
#define TAIL_RAW_MAX (512 * KIB) /* of a body, before compression */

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

/* Appends whole cells to `e`. A frame of all zeros gives a blank. */
void tail_frame_encode(const struct tail_base *base, const struct tail_frame *frame, struct enc *e);

/* Of the functions below, `tail` has HOME_TAIL_SIZE bytes. */

/* How many bytes at its beginning must be overwritten with blanks, so that it holds nothing. */
size_t tail_bytes_in_use(const uint8_t *tail, const struct tail_base *base);

/* Calls `fn` for the frames of `base`, in order, until it fails. -EBADMSG: the copy must be
 * refused, see above. -ENOTSUP: a frame of `base` has a newer version. */
typedef errint_t (*tail_frame_fn)(void *ctx, const struct tail_frame *frame);
errint_t tail_each_frame(const uint8_t *tail, const struct tail_base *base, tail_frame_fn fn,
                         void *ctx);
