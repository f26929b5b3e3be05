/* sha256.c: see base/sha256.h. */
#include "base/sha256.h"

#include <nettle/sha2.h>
#include <nettle/version.h>

static_assert(sizeof(struct sha256) >= sizeof(struct sha256_ctx), "Nettle's state fits");
static_assert(alignof(struct sha256) >= alignof(struct sha256_ctx), "and is aligned");

void sha256_begin(struct sha256 *h) {
        sha256_init((struct sha256_ctx *)h);
}

void sha256_add(struct sha256 *h, const void *p, size_t n) {
        if (n > 0)
                sha256_update((struct sha256_ctx *)h, n, p);
}

void sha256_end(struct sha256 *h, uint8_t ret[SHA256_SIZE]) {
#if NETTLE_VERSION_MAJOR >= 4
        sha256_digest((struct sha256_ctx *)h, ret);
#else
        sha256_digest((struct sha256_ctx *)h, SHA256_SIZE, ret);
#endif
}
