/* erasure.h: the runner's part in `coterie history forget` (admin/eraser.h). It is done for all
 * services at once, also for those that this node no longer has. Main thread only. */
#pragma once

#include "cli.h"

struct erasure {
        const struct cli *cli;
        const GPtrArray *definitions; /* of the services that have a process */
        int bell, watch;
        bool due;
};
/* Returns an exit status. */
int erasure_listen(struct erasure *x);
void erasure_done(struct erasure *x);
/* Does what is due, and then waits for the daemon to ring, for `ms` at most. */
void erasure_serve(struct erasure *x, int ms);
