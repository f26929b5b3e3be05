/* home_spare.h (private to store): the optional table `spares`, with a second copy of each piece
 * that is in the content file. A row is found by its piece's inode, sequence and checksum, so one
 * that an older version has left behind is never used. Threads: as in home.h. */
#pragma once

#include "home.h"

bool home_has_spares(struct home *h); /* the table, which may be empty */
/* Whether a piece is known to have no row. */
bool home_spares_are_sound(struct home *h); /* none is missing or damaged */
bool home_lacks_spares(struct home *h);
/* In a transaction, after its pieces. Removes the rows that are not needed, and with `verify` the
 * damaged ones. Adds the missing ones from `content`, unless that is NULL. */
errint_t home_put_spares(struct home *h, struct content *content, bool verify);
/* Fills `buffer` with the stored form. -EBADMSG: there is no sound row. */
errint_t home_read_spare(struct home *h, uint64_t ino, const struct piece *p, void *buffer);
