/* turn.h: the lease that lets one node at a time work on a service. The calls block. Nothing is
 * printed. Main thread only. */
#pragma once

#include "cli.h"

struct turn {
        int fd; /* -1: not held */
        uint64_t renewed_ms, ttl_ms;
};

/* Waits for a second at most. The others wait for ttl_ms if this node dies. */
bool turn_take(struct turn *t, const struct cli *cli, const char *service, uint64_t ttl_ms);
/* Renews the lease when that is due. False: it is lost, or may be. */
bool turn_keep(struct turn *t);
/* Renews it now, which also proves that this node has a quorum. */
bool turn_confirm(struct turn *t);
void turn_release(struct turn *t);
bool turn_is_lost(struct turn *t); /* asks the daemon now */
