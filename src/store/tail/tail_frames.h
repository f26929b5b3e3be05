/* tail_frames.h (private to store): the layout of the tail. Pure.
 *
 * The tail is a series of cells. The first has the head, which is a header (tail_header.h) of
 * version 2. Its number is an enum tail_status, and its body is a random key. The frames follow,
 * each in whole cells. They are encrypted with that key, so replacing the head erases them all.
 *
 *   cell    mark, u16 number of the frame, data, u32 CRC of the tag, number and data, mark
 *   mark    u32 tag, u32 CRC of the tag. The tag is derived from the key; a blank cell has 0
 *   frame   u32 length of the body, u32 raw length, the body, zeros; ChaCha20 with its number
 *
 * A program that copies the file reads its pages one after the other, and a power cut keeps any of
 * the sectors. A cell is shorter than a sector, so one of its ends is then wholly old or wholly
 * new. A reader can find these cases:
 *
 * - The next cell has a mark with another tag. Its frame was not written, or not completely, and
 * the state before it counts.
 * - The next cell has a wrong checksum, and no such mark. It is damaged, and the copy is refused.
 * - A frame follows one that is missing, or the head has a later generation and another history
 *   than the tables. The copy then lacks changes of unknown age, and is refused. A start raises the
 *   generation too, but leaves the tables' tree as it is. */
#pragma once

#include "home/home_tail.h"
#include "tail_header.h"

#define TAIL_CELL     384u
#define TAIL_KEY_SIZE 16u

enum tail_status {
        TAIL_EMPTY,
        TAIL_HAS_FRAMES,
        TAIL_STALE, /* the file lacks changes, and cannot get them */
};

/* The frames since the last checkpoint. Zeros: there are none. */
struct tail_written {
        uint8_t key[TAIL_KEY_SIZE];
        unsigned frames;
        size_t cells;
};

/* These append to `e`. The head belongs at offset 0, and only TAIL_HAS_FRAMES needs `key`. */
void tail_head_encode(const struct tail_base *base, enum tail_status status, const uint8_t *key,
                      struct enc *e);
void tail_frame_encode(const uint8_t key[TAIL_KEY_SIZE], const struct tail_frame *frame,
                       struct enc *e);
void tail_blank_encode(struct enc *e);

/* `head` has TAIL_CELL bytes. */
bool tail_head_says(const uint8_t *head, const struct tail_base *base, enum tail_status status);
/* False: a frame that ends before this cell, or is torn in it, would be taken for a damaged one. */
bool tail_cell_is_marked(const uint8_t *cell);
/* Sets spent[i] for each cell of an emptied tail that may become blank. The last frame with each
 * tag in a row stays: it makes a copy that was begun before the checkpoint be refused, see above.
 */
void tail_find_spent(const struct home_tail *tail, bool *spent);
/* True: the head's frames go on in the second row. */
bool tail_frames_leave_first_row(const struct home_tail *tail, const struct tail_base *base);

/* Calls `fn` for the frames of `base`, in order, until it fails. It reads version 1 too.
 * -EBADMSG: the copy must be refused, see above. -ESTALE: its status is TAIL_STALE. -ENOTSUP: it
 * has a newer version. */
errint_t tail_each_frame(const struct home_tail *tail, const struct tail_base *base,
                         tail_frame_fn fn, void *ctx);
