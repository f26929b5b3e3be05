/* content_move.h (private to store): what verifying and repairing need of a content file. */
#pragma once

#include "content.h"

/* True: somebody else has made the file shorter. Any thread. */
bool content_was_truncated(struct content *c);
/* Copies extents to the same offsets of a new file, and marks them as used there. What cannot be
 * read becomes zeros, and so goes on failing its checksum. */
errint_t content_copy(struct content *from, struct content *to, const struct oplog_extent *e,
                      size_t n);
/* Exchanges the files; reservations stay. Other threads may reserve and release in `c` meanwhile,
 * but not read or write. */
void content_swap(struct content *c, struct content *other);
void content_renamed(struct content *c, const char *path); /* likewise */
