/* content_share.h (private to store): which bytes of the content file are in use.
 *
 * A unit is used in the map of units while any byte of it is in use. This module keeps the unused
 * bytes of such units, and frees a unit with its last byte. Pure memory; the caller locks. */
#pragma once

#include "content.h"
#include "content_map.h"

struct content_share {
        struct content_map *units;
        struct content_map gaps; /* in bytes; its free runs lie in used units */
};

void share_init(struct content_share *s, struct content_map *units); /* which must outlive it */
void share_done(struct content_share *s);

/* False, with nothing changed: the extent is empty, overlaps another, or ends behind the file. */
bool share_take(struct content_share *s, struct oplog_extent e);
/* The bytes must be in use. All bytes of a unit that was taken directly from the map are. */
void share_give(struct content_share *s, struct oplog_extent e);
