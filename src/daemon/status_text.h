/* status_text.h: the line that `systemctl status` shows: whether this node is writable, and which
 * nodes are missing. For the main thread. */
#pragma once

#include "admin/cluster.h"

struct fs;

struct status_text {
        char sent[1024];
};

/* Sends the line to the service manager, if there is one and the line has changed. */
void status_text_update(struct status_text *text, const struct cluster *cluster, struct fs *fs);
