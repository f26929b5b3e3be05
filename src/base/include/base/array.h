/* array.h: growth of arrays from xrealloc. */
#pragma once

#include "base/base.h"

/* Makes room for one more item in an array that holds n of at most cap. The capacity begins at
 * `first` and then doubles. The arguments are evaluated more than once. */
#define ARRAY_GROW(items, n, cap, first)                                                           \
        do {                                                                                       \
                if ((n) == (cap)) {                                                                \
                        (cap) = (cap) ? 2 * (cap) : (first);                                       \
                        (items) = xrealloc((items), (cap) * sizeof(__typeof__(*(items))));         \
                }                                                                                  \
        } while (0)
