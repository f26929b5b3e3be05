/* direct_port.h: chooses the option direct_port for a new node of this machine. Any thread. */
#pragma once

#include "config/corosync_conf.h"

#define DIRECT_PORT_USUAL 5415

/* Whether corosync listens on this UDP port with the configuration `c`. */
bool direct_port_is_corosyncs(const struct conf *c, uint16_t port);
/* Returns the first port from `first` on that is free: corosync does not use it, no socket has it,
 * and no tree's configuration file names it. Returns 0 if there is none, or corosync has no key.
 * `c` is NULL if corosync is not configured yet. */
uint16_t direct_port_choose(const struct conf *c, uint16_t first);
