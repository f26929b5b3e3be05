/* hard_links.h: the other names that a forgotten file has had as hard links.
 *
 * A node finds them by the inode, but only if it has seen that inode under the forgotten name. A
 * node that was away may have seen it only under another. */
#pragma once

#include "earlier_names.h"

struct hard_links {
        bool possible;    /* the file has had several names, or the history cannot tell */
        GPtrArray *paths; /* those with versions, outside the forgotten path; sorted */
};
void hard_links_done(struct hard_links *links);

/* `l` lists the forgotten path, and `earlier` is from earlier_names_find. */
struct hard_links hard_links_find(const struct history_listing *l, const GArray *earlier);
