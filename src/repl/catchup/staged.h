/* staged.h (private to repl): contents that a newcomer has fetched, by digest and size, kept over view changes until it has caught up. */
#pragma once

#include "image/fingerprint.h"

struct staged {
        struct staged_slot {
                struct fingerprint digest;
                struct blob *blob;
        } *slots; /* open addressing; a power of two */
        size_t n, cap;
};
struct blob *staged_find(const struct staged *s, struct fingerprint digest, uint64_t size); /* borrowed; NULL */
void staged_put(struct staged *s, struct fingerprint digest, struct blob *b);               /* a further reference */
void staged_done(struct staged *s);
