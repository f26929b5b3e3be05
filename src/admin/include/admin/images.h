/* images.h: serves a snapshot of the state to `coterie backup` and `coterie dump`.
 *
 * The control thread runs the command; the main loop expires abandoned snapshots. The object
 * owns the snapshot and borrows everything in its configuration. */
#pragma once

#include "ctl/server.h"
#include "engine/engine.h"

struct images;
struct images_config {
        struct engine *engine;
        struct shared_state *state;
        struct fs *fs;
        const char *damage; /* what is wrong with the database; if set, snapshots are refused */
        int wake;           /* waker of the loop that calls images_expire */
};

struct images *images_new(const struct images_config *config);
void images_free(struct images *i);
/* Drops an idle snapshot. Returns milliseconds until the next call is due, or -1 for never. */
int images_expire(struct images *i);
void images_command(struct images *i, struct ctl_call *c);
