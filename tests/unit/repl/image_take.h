/* image_take.h: makes a whole image in one step. */
#pragma once

#include "repl/image.h"

static inline errint_t image_take(const struct state *s, uint64_t adopted, struct image **ret) {
        CLEANUP(image_freep) struct image *i = image_begin(s);

        (void)image_copy(i, s, adopted, UINT64_MAX); /* leaves nothing */
        errint_t r = image_finish(i);
        if (r == 0)
                *ret = steal_pointer(&i);
        return r;
}
