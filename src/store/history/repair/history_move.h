/* history_move.h (private to store): carries the history over to the new files of a repair. The
 * caller holds home_lock during each call. `h` may be NULL.
 *
 * Operations may be recorded between the copy and its end. Their old contents stay in memory, since
 * the new content file lacks the extents. */
#pragma once

#include "history/history_store.h"

struct history_copy {
        bool tables; /* they were copied */
        struct position pos;
        uint64_t lost; /* versions that were not */
        uint64_t stored, commits;
};
/* In a transaction of `home`: stores what a scan can save of the tables, and copies the extents of
 * stored and pending versions. `pos` is that of the old database. The history does not change.
 * Unless the tables are `suspect` or damaged, their rows are copied as they are. */
errint_t history_copy(struct history *h, struct position pos, bool suspect, struct home *home,
                      struct content *content, struct history_copy *ret);
bool history_copy_is_current(struct history *h, const struct history_copy *copied);
/* One of these two ends a copy, also one that has failed. */
void history_copy_abandon(struct history *h);
/* The history's home and content have the new files now. */
void history_moved(struct history *h, const struct history_copy *copied);
