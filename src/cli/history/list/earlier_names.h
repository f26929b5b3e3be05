/* earlier_names.h: the names that a file or directory had before it was renamed, for `forget`.
 *
 * Each node finds the other names of a forgotten file by its inode. But an editor replaces the
 * inode, and a node that was away has not seen the rename. So this node's history is asked where
 * the path came from, then where that came from, and each answer becomes a request of its own. */
#pragma once

#include "core/history_settings.h"
#include "history/listing.h"

struct earlier_name {
        char *path;
        struct position until;    /* of the rename */
        bool is_shared;           /* other files had it before, and keep their contents */
        struct position deletion; /* of the last file that had it before, and keeps its versions */
};

/* Opens a quiet session for that name. `of` is that of the forgotten path. */
int earlier_name_open(const struct earlier_name *name, const struct session *of,
                      struct session *ret);

/* Of the path whose renames are listed, the nearest first, as struct earlier_name. There may be
 * more than HISTORY_EARLIER_NAMES_MAX. */
GArray *earlier_names_find(const struct history_listing *l);
