/* turn.h: the lease that lets one node at a time work on a service. `fd` is its connection, or -1.
 * The calls block. Nothing is printed. Main thread only. */
#pragma once

#include "rollout/runner.h"
#include "service/view.h"

bool turn_take(int *fd, const struct view *v, uint64_t ttl_ms); /* waits for a second at most */
enum renewal turn_renew(int fd);
void turn_release(int *fd);
/* Whether the cluster orders an operation of this node, and still has most of the view's members.
 * A quorum alone does not show that: with two nodes, each side of a partition may have one. */
bool turn_reaches_cluster(const struct view *v);
