/* profile_rig.h: the service of the pmxcfs profile on a small tree, without a daemon. */
#pragma once

#include "pve2/service.h"

#include <glib.h>

#define RIG_SECRET "robot@pve!ci 5ecre7"

struct profile_rig {
        struct service service; /* of the node "alder" */
        struct cluster cluster;
        struct env env;
        uint64_t now_ms;
        unsigned rrd_updates;
};

/* The tree has priv/token.cfg with RIG_SECRET, and guest 100 with this content. */
void profile_rig_init(struct profile_rig *rig, const void *guest, size_t len);
void profile_rig_done(struct profile_rig *rig);
