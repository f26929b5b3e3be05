/* links.h: the text that a symlink of a service's directory needs in the tree. There, an absolute
 * link into that directory would lead to the local copy, and a relative one that leaves it would
 * lead nowhere. Main thread only. */
#pragma once

#include "core/txn.h"

#include <glib.h>

/* For a link at `path`, which is `top` or lies below it. Returns the text to g_free, or NULL
 * if there is nothing to change. */
char *link_made_relative(const char *top, const char *path, const char *text);
/* Gives such a link's node the text for the tree. Without `inner_too`, it changes only one that
 * leaves `top`. */
errint_t link_adapt(const char *top, const char *path, bool inner_too, struct txn_node *node);
/* Replaces the local link by `node` if both name the same file. A rollout would take the other
 * spelling for a conflict; it saves and replaces any link that this fails to. */
void link_respell(const char *path, const struct txn_node *node);

/* Whether two texts of a link at `path` name the same file on this node. */
bool link_texts_agree(const char *path, const char *a, const char *b);
