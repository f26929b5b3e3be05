/* tail_v1.h (private to store): reads version 1 of the tail. Pure.
 *
 * It has one row, in cells of 64 bytes. A frame is a header with its body, padded to whole cells.
 * An unused cell has zeros, or a header with the number 0. An incomplete last frame is ignored. */
#pragma once

#include "tail_header.h"

/* `tail` has HOME_TAIL_ROW bytes. Otherwise as tail_each_frame. */
errint_t tail_v1_each_frame(const uint8_t *tail, const struct tail_base *base, tail_frame_fn fn,
                            void *ctx);
