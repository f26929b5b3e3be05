/* host_config.h: keeps the host's corosync.conf in step with the tree's copy. Only in a cluster.
 * Main thread, except for the two functions that the state's write lock guards. */
#pragma once

#include "daemon/extension.h"

struct host_config;

/* Borrows the host. `warn` gets the texts for Proxmox VE's cluster log. */
struct host_config *host_config_new(const struct extension_host *host,
                                    void (*warn)(void *ctx, const char *text), void *ctx);
void host_config_free(struct host_config *h);
/* live: the change happens now, and is not being caught up on. */
void host_config_applied(struct host_config *h, const struct engine_operation *o, bool live);
void host_config_replaced(struct host_config *h);
int host_config_tick(struct host_config *h); /* as extension.tick */
/* On another thread: waits a few seconds at most for the installation and the reload. */
void host_config_await(const struct host_config *h);
/* On any thread: as extension.conf_fault. */
void host_config_fault(struct host_config *h, char *buf, size_t size);
/* Carries out a reload that is still due. */
void host_config_stop(struct host_config *h);
