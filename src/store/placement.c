/* placement.c: see placement.h. */
#include "placement.h"

#include "content/content.h"

#define PACK_FILE_MIN   (1 * KIB)  /* smaller files are always in their rows */
#define PACK_STORED_MIN 256u       /* below it, a row of `extents` eats up the gain */
#define LOGGED_MAX      (32 * KIB) /* above it, the second copy costs far more than the flushes */
#define BURST_MS        5000u

enum placement placement_of(uint64_t file_size, uint64_t raw_len, uint64_t stored_len, bool bulk) {
        if (stored_len >= CONTENT_THRESHOLD)
                return raw_len > file_size / 2 ? PLACE_EXTENTS : PLACE_INLINE;
        bool worth = raw_len >= PACK_FILE_MIN && stored_len >= PACK_STORED_MIN;
        return bulk && worth && raw_len == file_size ? PLACE_EITHER : PLACE_INLINE;
}

enum placement placement_on_append(uint64_t file_size, uint64_t raw_len, uint64_t stored_len,
                                   bool bulk) {
        const enum placement place = placement_of(file_size, raw_len, stored_len, bulk);
        return place == PLACE_EXTENTS && !bulk && stored_len <= LOGGED_MAX ? PLACE_LATER : place;
}

bool placement_is_bulk(uint64_t bytes, uint64_t record_max) {
        return bytes >= record_max / 8; /* 32 KiB with a log of 4 MiB or more */
}

static bool has_paused(const struct burst *b, uint64_t now_ms) {
        return now_ms > b->last_ms + BURST_MS;
}

void burst_add(struct burst *b, uint64_t bytes, uint64_t now_ms) {
        if (has_paused(b, now_ms))
                *b = (struct burst){0};
        if (b->current > 0 && now_ms > b->began_ms + BURST_MS)
                burst_barrier(b);
        if (b->current == 0)
                b->began_ms = now_ms;
        if (bytes > 0)
                b->last_ms = now_ms;
        b->current += bytes;
        b->largest = MAX_OF(bytes, b->largest);
}

void burst_barrier(struct burst *b) {
        *b = (struct burst){.previous = b->current - b->largest, .last_ms = b->last_ms};
}

bool burst_is_on(const struct burst *b, uint64_t record_max, uint64_t now_ms) {
        return !has_paused(b, now_ms) &&
               placement_is_bulk(MAX_OF(b->current, b->previous), record_max);
}
