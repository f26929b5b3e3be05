/* standby.h: a process of the old program that keeps the mount alive during a restart.
 * It is the node's placeholder (net/placeholder.h), and the main process for a service manager,
 * which would otherwise regard the service as failed if the successor died. Main thread only. */
#pragma once

#include "successor.h"

/* Starts one and waits until it is ready. Fills in the socket and peer of call->link.
 * *ret_in_group: it keeps the node's place in the cluster. */
errint_t standby_start(struct successor_call *call, bool *ret_in_group);
/* The daemon is about to execute a program, which has the restart's time limit to take over. */
void standby_arm(const struct successor_link *link);
/* The successor takes over. When this returns, the standby will not interfere any more. */
void standby_commit(const struct successor_link *link);
void standby_stop(struct successor_link *link);

/* The standby process. Returns its exit status. */
int standby_main(const struct successor_link *link, char **argv);
