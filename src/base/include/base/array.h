/* array.h: growing and sorting plain arrays. */
#pragma once

#include "base/base.h"

/* Makes room for one more item in an array that holds n of at most cap. The capacity begins at
 * `first` and then doubles. The arguments are evaluated more than once. */
#define ARRAY_GROW(items, n, cap, first)                                                           \
        do {                                                                                       \
                if ((n) == (cap)) {                                                                \
                        (cap) = (cap) ? 2 * (cap) : (first);                                       \
                        (items) = xrealloc((items), (cap) * sizeof(typeof(*(items))));             \
                }                                                                                  \
        } while (0)

static inline int compare_u64(const void *a, const void *b) {
        uint64_t x = *(const uint64_t *)a;
        uint64_t y = *(const uint64_t *)b;
        return (x > y) - (x < y);
}
