/* slow.h: tells every node which members hold up the cluster, and whether their disk is the cause.
 *
 * No node knows that alone. The others see that a member is late, but only the member sees its
 * disk, and a starved daemon notices nothing. So each node publishes its own findings in its node
 * status, and reports them merged with everybody else's.
 *
 * Any thread may call, except where noted. The object borrows the arguments of slow_new. */
#pragma once

#include "admin/messages.h"
#include "admin/nodekeys.h"

#include <jansson.h>

struct slow;

struct slow *slow_new(const struct cluster *cluster, struct nodekeys *nodekeys,
                      struct messages *messages); /* release with free() */
/* For the main thread: publishes and logs what is new. Returns the milliseconds until the next
 * call. */
int slow_tick(struct slow *s);
/* The list "slow" of the status report. The caller owns the reference. */
json_t *slow_status(struct slow *s);
