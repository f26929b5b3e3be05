/* images.h: serves a snapshot of the state to `coterie backup` and `coterie dump`.
 *
 * The control thread runs the command; the main loop takes snapshots and expires abandoned ones.
 * The object owns the snapshot and borrows everything in its configuration. */
#pragma once

#include "ctl/server.h"
#include "engine/engine.h"

struct images;
struct images_config {
        struct engine *engine;
        struct shared_state *state;
        struct fs *fs;
        /* What is wrong with the database; if set, only a dump gets a snapshot. A takeover ends it.
         */
        const char *_Atomic damage;
        const struct enc *faults; /* with damage: store_faults */
        const uint64_t *damaged;  /* likewise: files whose content is lost */
        size_t n_damaged;
        int wake; /* waker of the loop that calls images_tick */
};

struct images *images_new(const struct images_config *config);
void images_free(struct images *i);
/* Takes the next portion of a snapshot, or drops an idle one. Returns milliseconds until the next
 * call is due, or -1 for never. */
int images_tick(struct images *i);
bool images_in_use(struct images *i);
void images_stop(struct images *i); /* after the last tick: fails a call that still waits */
/* Under the state's write lock, after each operation and each takeover. `i` may be NULL. */
void images_applied(struct images *i, const struct tree *t, const struct change_set *changes);
void images_replaced(struct images *i);
void images_command(struct images *i, struct ctl_call *c);
