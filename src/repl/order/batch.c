/* batch.c: see batch.h. */
#include "batch.h"

void batch_answering(struct order_batch *b, size_t outstanding, uint64_t now_ms) {
        if (b->held_until_ms == 0 && now_ms >= b->expected_until_ms)
                b->expected = 0;
        if (outstanding < BATCH_WRITERS_MIN)
                return;
        if (b->skip > 0) {
                b->skip--;
                return;
        }
        b->expected = MAX_OF(b->expected, outstanding); /* earlier ones may not be back yet */
        b->expected_until_ms = now_ms + BATCH_RETURN_MS;
}

bool batch_holds(struct order_batch *b, size_t outstanding, uint64_t now_ms) {
        if (b->expected == 0)
                return false;
        if (outstanding >= b->expected) {
                b->backoff /= 2;
        } else if (b->held_until_ms == 0 && now_ms < b->expected_until_ms) {
                b->held_until_ms = now_ms + BATCH_HOLD_MS;
                return true;
        } else if (now_ms < b->held_until_ms) {
                return true;
        } else if (b->held_until_ms != 0) {
                b->skip = b->backoff;
                b->backoff = MIN_OF(4 * b->backoff + 1, BATCH_SKIP_MAX);
        }
        batch_release(b);
        return false;
}

void batch_release(struct order_batch *b) {
        b->expected = 0;
        b->held_until_ms = 0;
}

uint64_t batch_deadline(const struct order_batch *b, uint64_t now_ms) {
        if (b->held_until_ms > now_ms)
                return b->held_until_ms;
        return now_ms < b->expected_until_ms ? now_ms + BATCH_HOLD_MS : 0;
}
