/* leases.h: leases for who asks over the control socket. */
#pragma once

#include "admin/cluster.h"

#define LEASE_TTL_MIN_MS 1000u
#define LEASE_TTL_MAX_MS (24u * 3600u * 1000u)

struct lease_server;
errint_t lease_server_start(const struct cluster *cluster, struct shared_state *state, struct lease_server **ret);
/* When no command runs any more, before the engine stops: every client sees its connection end. Leases run on, for their time to live. */
void lease_server_stop(struct lease_server *s);
void lease_server_free(struct lease_server *s);  /* when the engine has answered everything */
void lease_server_moved(struct lease_server *s); /* something happened to a lock; any thread */
void lease_command(struct lease_server *s, struct ctl_call *c);
