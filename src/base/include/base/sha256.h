/* sha256.h: SHA-256, for decisions that must hold even if somebody tries to make two inputs
 * collide. Wraps Nettle. Pure, any thread. */
#pragma once

#include "base/base.h"

#define SHA256_SIZE 32u

struct sha256 {
        uint64_t opaque[16];
};
void sha256_begin(struct sha256 *h);
void sha256_add(struct sha256 *h, const void *p, size_t n);
void sha256_end(struct sha256 *h, uint8_t ret[SHA256_SIZE]);
