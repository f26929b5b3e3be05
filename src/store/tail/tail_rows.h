/* tail_rows.h (private to store): the body of a frame, before compression. It has the rows that
 * have changed since the previous frame or checkpoint. docs/internals/format.md has the layout. */
#pragma once

#include "home/home.h"

struct dirty;

struct tail_changes {
        const struct state *state;
        const struct dirty *dirty; /* only what it marks as recent counts */
        uint64_t first_new_ino;    /* inodes from here on have no rows yet */
        uint64_t promised, adopted;
};

/* No I/O. -EMSGSIZE: the rows exceed the limit of `e`. */
errint_t tail_rows_encode(const struct tail_changes *changes, struct enc *e);
uint64_t tail_rows_seq(const void *p, size_t n); /* of their position; 0: bad input */
/* In a transaction. Stores the rows, and moves `meta` on to their position. Only loading the tree
 * tells whether they fit the others. -EBADMSG: bad input. */
errint_t tail_rows_put(struct home *h, struct home_meta *meta, const void *p, size_t n);
