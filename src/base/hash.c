/* hash.c: CRC-32C (Castagnoli, RFC 3720 B.4) from ISA-L, and XXH3-128 from xxHash. */
#include "base/codec.h"
#include <isa-l/crc.h>
#define XXH_INLINE_ALL /* header only: the digest cannot change under us with a library update */
#include <xxhash.h>

#define CRC_PIECE_MAX ((size_t)1 << 30) /* ISA-L takes the length as an int */

uint32_t crc32c(uint32_t chain, const void *p, size_t n) {
        uint32_t crc = ~chain; /* ISA-L leaves both inversions to its caller */

        for (size_t at = 0; at < n; at += CRC_PIECE_MAX)
                crc = crc32_iscsi((unsigned char *)(uintptr_t)p + at, /* it only reads */
                                  (int)MIN_OF(n - at, CRC_PIECE_MAX), crc);
        return ~crc;
}

struct hash128 hash128_of(const void *p, size_t n) {
        XXH128_hash_t h = XXH3_128bits(p, n);
        return (struct hash128){.lo = h.low64, .hi = h.high64};
}

struct hash128 hash128_chain(struct hash128 before, const void *p, size_t n) {
        XXH3_state_t state;
        uint8_t head[16];

        le_put(head, before.lo, 8);
        le_put(head + 8, before.hi, 8);
        XXH3_INITSTATE(&state);
        (void)XXH3_128bits_reset(&state); /* these fail only for a NULL state */
        (void)XXH3_128bits_update(&state, head, sizeof(head));
        if (n > 0)
                (void)XXH3_128bits_update(&state, p, n);
        XXH128_hash_t h = XXH3_128bits_digest(&state);
        return (struct hash128){.lo = h.low64, .hi = h.high64};
}

void hash128_text(struct hash128 h, char out[HASH128_TEXT]) {
        static const char digits[] = "0123456789abcdef";

        for (unsigned i = 0; i < 16; i++) {
                out[i] = digits[(h.hi >> (60 - 4 * i)) & 15];
                out[16 + i] = digits[(h.lo >> (60 - 4 * i)) & 15];
        }
        out[HASH128_TEXT - 1] = '\0';
}
