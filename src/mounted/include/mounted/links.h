/* links.h: which symlinks of the tree a command may write through.
 *
 * Whoever may write in a directory can make a link there to any path. A command that followed it
 * would lend that user its own rights. So publishing and reverting write only through the links of
 * root and of the caller. `mountpoint` is resolved, and results are paths of the tree. */
#pragma once

#include "base/base.h"

#include <glib.h>

bool links_is_foreign(const char *link); /* by its absolute path: another user owns it */

/* What an absolute path stands for: each link on its way, and then its end, which need not exist.
 * The first foreign link is the last item, and *ret_foreign then says so; that may be NULL. */
GPtrArray *links_way(const char *mountpoint, const char *path, bool *ret_foreign);
/* Adds that way to a set of strings to g_free. With `below`, it also adds the ways of all links
 * below its end, and so on. */
void links_reach(const char *mountpoint, const char *path, bool below, GHashTable *set);
bool links_reached(GHashTable *set, const char *path); /* it is at or below a member */
