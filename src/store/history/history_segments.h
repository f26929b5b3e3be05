/* history_segments.h (private to store): rows of paths, stored by the time of their making.
 *
 * history_paths is sorted by path, so in a large history each new random name dirties a page of its
 * own. A checkpoint with many such names appends their rows to a *segment* instead: up to a
 * thousand rows that lie together in the table history_segments. Pruning goes by age, so it meets
 * the rows of one segment together too.
 *
 * A path has one row, either in history_paths or in one segment, and that row never moves.
 * history_db.h presents all of them as one table. For that, the connection keeps in memory:
 *
 * - the lowest and the highest path of each segment, read at the start;
 * - a Bloom filter of a segment's paths, read when a lookup first falls between those two, and
 *   again in a smaller size when most of its rows are gone;
 * - the next few rows of each segment, to go through all of them in the order of paths.
 *
 * All of that is derived from the table, and is dropped after a rollback. The caller holds
 * home_lock. docs/internals/format.md has the layout. */
#pragma once

#include "history_format.h"
#include "home/home.h"

#define SEGMENT_ROWS   1024u
#define SEGMENT_DIGITS 6u /* a key is its segment's number in hexadecimal, and then the path */

/* The path in a key of that table; NULL if it is no key. */
const char *segments_path_of(const char *key, size_t len);
bool segments_have_table(struct home *h);
errint_t segments_exist(struct home *h, bool *ret); /* whether that table has rows */
void segments_forget(struct home *h);               /* the table is about to be dropped */

/* -ENOENT: no segment has the path. */
errint_t segments_find(struct home *h, const char *path, uint32_t *ret_number);
errint_t segments_get(struct home *h, const char *path, struct history_entry *ret);
errint_t segments_update(struct home *h, const char *path, const struct history_entry *x);
errint_t segments_delete(struct home *h, const char *path);

/* So many rows are about to be added. They begin a new segment, unless the last one has room.
 * A segment takes up to `capacity` rows, which is at most SEGMENT_ROWS. */
errint_t segments_expect(struct home *h, size_t rows, size_t capacity);
/* The path has no row anywhere. -EOVERFLOW: there is no number for another segment. */
errint_t segments_add(struct home *h, const char *path, const struct history_entry *x);

/* Advances the cursor to the next path. -ENOENT: none is below `limit`, if that is given. */
errint_t segments_next(struct home *h, char cursor[LIMIT_PATH + 1], const char *limit,
                       struct history_entry *ret);
