/* tail_v1.c: see tail_v1.h. */
#include "tail_v1.h"

#include "home/home_tail.h"

#define CELL 64u

errint_t tail_v1_each_frame(const uint8_t *tail, const struct tail_base *base, tail_frame_fn fn,
                            void *ctx) {
        unsigned expected = 1;

        for (size_t at = 0; at < HOME_TAIL_ROW; at += CELL) {
                struct tail_header h;
                if (!tail_header_decode(tail + at, base, &h))
                        continue;
                if (tail_header_is_later(&h, base))
                        return -EBADMSG;
                if (h.frame.number == 0 || h.history != base->history)
                        continue;
                if (h.version != 1 || h.frame.number != expected || h.frame.raw_len > TAIL_RAW_MAX)
                        return -EBADMSG;
                if (!tail_header_has_body(&h, HOME_TAIL_ROW - at))
                        continue;
                errint_t r = fn(ctx, &h.frame);
                if (r < 0)
                        return r;
                expected++;
                at += (TAIL_HEADER_SIZE + h.frame.len - 1) / CELL * CELL;
        }
        return 0;
}
