/* intake.h: pauses or stops delivery from the cluster's transport to the engine.
 *
 * During a restart it keeps messages from the engine, so that nothing new is applied or
 * acknowledged. It blocks the transport's thread for that; corosync queues what follows.
 *
 * The main thread sets it. */
#pragma once

#include "net/net.h"

enum intake_mode {
        INTAKE_OPEN,
        INTAKE_WAIT,   /* the next message waits, and everything behind it */
        INTAKE_DISCARD /* for good: to the engine, the node has left the cluster here */
};

struct intake;

struct intake *intake_new(const struct net_handler *engine);
void intake_free(struct intake *i); /* after the transport has been closed; NULL is fine */
struct net_handler intake_handler(struct intake *i);
void intake_set(struct intake *i, enum intake_mode mode); /* NULL is fine */
bool intake_is_passing(struct intake *i); /* the engine is being given something; NULL: false */
