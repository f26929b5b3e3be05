/* local_mode.h: `pmxcfs -l` on a simulated host, and its return to the cluster, as in
 * src/profile/start/local_mode.c.
 *
 * The daemon then runs as a cluster of its own, with another id and without a note. It delivers its
 * messages to itself. The host's corosync stays in the ring. */
#pragma once

#include "sim.h"

struct local_mode {
        bool on;
        bool has_changed_tree; /* and no cluster has begun an epoch with that tree */
        struct record *before; /* the tree without those changes */
        bool has_membership;   /* the next two are known */
        uint8_t cluster_id[CLUSTER_ID_SIZE];
        uint64_t adopted;
};

/* The host is powered. Stops the daemon if it runs, also in local mode, and starts it there. */
void local_mode_enter(struct node *x);
/* Stops the daemon, and takes the database back into its cluster. */
void local_mode_leave(struct node *x);

/* For the driver, while local mode is on. */
void local_mode_open(struct node *x, struct store_loaded *loaded); /* before the machine is made */
void local_mode_connect(struct node *x);
void local_mode_send(struct node *x, const struct repl_effect *f);
