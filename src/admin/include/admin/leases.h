/* leases.h: leases for who asks over the control socket. */
#pragma once

#include "admin/cluster.h"
#include "base/fdlist.h"

#define LEASE_TTL_MIN_MS 1000u
#define LEASE_TTL_MAX_MS (24u * 3600u * 1000u)

struct lease_server;
errint_t lease_server_start(const struct cluster *cluster, struct shared_state *state, struct fs *fs, struct lease_server **ret);
/* When no command runs any more, before the engine stops: every client sees its connection end. Leases run on, for their time to live. */
void lease_server_stop(struct lease_server *s);
void lease_server_free(struct lease_server *s);  /* when the engine has answered everything */
void lease_server_moved(struct lease_server *s); /* something happened to a lock; any thread */
void lease_command(struct lease_server *s, struct ctl_call *c);

/* For a restart, while no command runs. A paused server begins no operation. */
void lease_server_pause(struct lease_server *s);
errint_t lease_server_continue(struct lease_server *s);
/* Both need a paused server whose operations have ended. Loading takes the descriptors. */
void lease_server_save(struct lease_server *s, struct enc *e, struct fdlist *fds);
void lease_server_load(struct lease_server *s, struct dec *d, const struct fdlist *fds);
