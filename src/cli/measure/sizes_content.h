/* sizes_content.h: what the benchmarks write. The same seed gives the same bytes everywhere. */
#pragma once

#include "base/base.h"

/* Set `seed` to anything but 0, and the rest to zeros. */
struct filler {
        uint64_t seed;
        char section[512]; /* of the text; the next call goes on in it */
        size_t at, len;
};

uint64_t filler_number(struct filler *s);
/* Neither compression nor deduplication shrinks these. */
void filler_random(struct filler *s, uint8_t *buffer, size_t n);
/* Configuration as machines write it: keys repeat, while addresses and identifiers differ. It
 * compresses to between a quarter and a third. */
void filler_text(struct filler *s, uint8_t *buffer, size_t n);
