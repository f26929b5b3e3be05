/* forget_links.h: tells a node which requests to forget it has missed.
 *
 * The setting history_forget has only the last request. So the node that made it adds a *link* to
 * the cluster log, which names that request and the one before it. A state transfer brings the log,
 * and the receiver follows the links back to its own last request. If one is missing, because the
 * log has dropped it or its node wrote none, the receiver drops its whole history.
 *
 * Every user can read the log, and could test guesses against the hash of a path. So links are
 * encrypted with the cluster's id, of which users see only the first five bytes. Pure. */
#pragma once

#include "core/clusterlog.h"

#include <glib.h>

#define FORGET_LINK_TAG "coteried"

/* The text of the entry; g_free it. `previous` is empty for the first request. */
char *forget_link_text(const uint8_t cluster_id[16], const char *request, const char *previous);
/* The requests after `own` up to `last`, oldest first, as struct forget_request. The array is empty
 * unless all of them are known. */
GArray *forget_links_between(const struct clusterlog *log, const uint8_t cluster_id[16],
                             const char *own, const char *last);
