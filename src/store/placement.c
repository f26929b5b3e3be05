/* placement.c: see placement.h. */
#include "placement.h"

#include "content/content.h"

#define PACK_FILE_MIN   (1 * KIB) /* smaller files are always in their rows */
#define PACK_STORED_MIN 256u      /* below it, a row of `extents` eats up the gain */
#define BURST_MS        5000u

enum placement placement_of(uint64_t file_size, uint64_t raw_len, uint64_t stored_len, bool bulk) {
        if (stored_len >= CONTENT_THRESHOLD)
                return raw_len > file_size / 2 ? PLACE_EXTENTS : PLACE_INLINE;
        bool worth = raw_len >= PACK_FILE_MIN && stored_len >= PACK_STORED_MIN;
        return bulk && worth && raw_len == file_size ? PLACE_EITHER : PLACE_INLINE;
}

bool placement_is_bulk(uint64_t bytes, uint64_t record_max) {
        return bytes >= record_max / 8; /* 32 KiB with a log of 4 MiB or more */
}

void burst_add(struct burst *b, uint64_t bytes, uint64_t now_ms) {
        if (b->current > 0 && now_ms > b->began_ms + BURST_MS)
                burst_barrier(b);
        if (b->current == 0)
                b->began_ms = now_ms;
        b->current += bytes;
}

void burst_barrier(struct burst *b) {
        *b = (struct burst){.previous = b->current};
}

bool burst_is_on(const struct burst *b, uint64_t record_max) {
        return placement_is_bulk(MAX_OF(b->current, b->previous), record_max);
}
