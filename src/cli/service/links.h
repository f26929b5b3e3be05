/* links.h: the text that a symlink of a service's directory needs in the tree. There, an absolute
 * link into that directory would lead to the local copy, and a relative one that leaves it would
 * lead nowhere. Main thread only. */
#pragma once

#include <glib.h>
#include <stdbool.h>

/* For a link at `path`, which is `top` or lies below it. These return the text to g_free, or NULL
 * if they have nothing to change. */
char *link_made_relative(const char *top, const char *path, const char *text);
char *link_made_absolute(const char *top, const char *path, const char *text);

/* Whether two texts of a link at `path` name the same file on this node. */
bool link_texts_agree(const char *path, const char *a, const char *b);
