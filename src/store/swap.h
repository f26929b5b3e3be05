/* swap.h (private to store): exchanges two variables of the same type. */
#pragma once

#define SWAP(a, b)                                                                                 \
        do {                                                                                       \
                typeof(a) swapped = (a);                                                           \
                (a) = (b);                                                                         \
                (b) = swapped;                                                                     \
        } while (0)
