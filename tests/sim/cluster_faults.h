/* cluster_faults.h: the fault generator for clusters that are not plain. To the faults of nemesis.h
 * it adds what administrators do: force a quorum, restore old disks, upgrade, and found a second
 * cluster by mistake. Each fault that voids a promise says so with cluster_weaken. */
#pragma once

#include "sim.h"

struct cluster_faults *cluster_faults_start(struct sim *s);
/* A node moved to another phase: sometimes a fault strikes right then, within the round. */
void cluster_faults_node_moved(struct node *x);
void cluster_faults_end(struct sim *s); /* the device returns, and all nodes are upgraded */
void cluster_faults_free(struct cluster_faults *f); /* NULL is fine */
