/* handover_rig.h: the parts of a daemon that read a handed-over state, without a kernel, a store
 * or a cluster. For the fuzz target and the test of the golden file. */
#pragma once

#include "admin/commands.h"
#include "restart/handover.h"
#include "restart/origin.h"

#define RIG_NAMED_FILES 4u /* inodes from 2 on; higher numbers are free for orphans */

struct handover_rig {
        struct handover state;
        struct fault fault;
        struct origin origin;
        struct options options;
        struct process_record process;
        struct machine_record machine;
        struct metrics metrics;
        struct shared_state *shared;
        struct feed *feed;
        struct fs *fs;
        struct fuse_edge *edge;
        struct feed_server *watchers;
        struct lease_server *leases;
        struct nodekeys *keys;
        struct herald *herald;
        errint_t error; /* of the first step that failed */
};

/* Loads all sections as a successor does. Every descriptor becomes -1. */
struct handover_rig *handover_rig_load(const void *p, size_t n);
/* Loads a crash table, as the successor of a daemon that has crashed does. */
struct handover_rig *handover_rig_recover(const void *p, size_t n);
void handover_rig_free(struct handover_rig *r);
