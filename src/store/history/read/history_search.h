/* history_search.h (private to store): finds the stored paths of a view, in byte order.
 *
 * A narrowed search wants only the paths that have changed after a position. There are two ways to
 * find them: through the rows of all paths below the top, or through the labels of all versions
 * since then. Either can be far longer than the other. So it begins with the rows, and turns to the
 * labels once the rows that it has skipped have cost as much as those would.
 *
 * The caller holds home_lock during each call, but need not in between. */
#pragma once

#include "history/history_private.h"

/* Set the first four fields; the rest begins as zeros. */
struct history_search {
        struct history *history;
        struct history_rows *rows;
        const char *top;
        uint64_t end_id; /* of the view's versions; 0: the tables do not count */

        enum { SEARCH_ALL, SEARCH_CHANGED, SEARCH_PRUNED } wants;
        struct position after;
        uint64_t after_id; /* of the last version up to there */
        uint64_t patience; /* how many more rows it skips before it lists the paths */
        GPtrArray *listed; /* sorted; NULL: the rows are searched */
        /* No wanted row lies between these. Without `ahead`, none follows `behind`. */
        char *behind, *ahead;

        /* The result: */
        char path[LIMIT_PATH + 1];
        struct history_entry entry;
};
void search_done(struct history_search *s);

/* Each replaces the effect of earlier calls. The top itself is always wanted. */
void search_want_all(struct history_search *s);
void search_want_changed(struct history_search *s, struct position after); /* or pruned */
void search_want_pruned(struct history_search *s, struct position after);

/* The first wanted path above `cursor`, which may be s->path. -ENOENT: there is none, or at least
 * none up to `limit`, if that is given. */
errint_t search_next(struct history_search *s, const char *cursor, const char *limit);

/* The index of the first of these sorted items whose path, at that offset, is above the cursor. */
guint search_first_above(const GPtrArray *items, size_t offset, const char *cursor);
