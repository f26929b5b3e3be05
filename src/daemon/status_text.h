/* status_text.h: the line that `systemctl status` shows: whether this node is writable, and which
 * nodes are missing. Also logs for whom the node waits, which the replication's own lines lack.
 * For the main thread. */
#pragma once

#include "admin/cluster.h"

struct fs;

struct status_text {
        char sent[1024];
        char logged[512]; /* "" while the node waits for nobody */
};

/* Logs a new wait. Sends the line to the service manager, if there is one and the line has
 * changed. */
void status_text_update(struct status_text *text, const struct cluster *cluster, struct fs *fs);
