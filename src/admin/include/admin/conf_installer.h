/* conf_installer.h: the daemon's part in `coterie cluster conf apply` (config/conf_rollout.h).
 *
 * For the main thread. The object borrows the arguments of conf_installer_new. */
#pragma once

#include "admin/nodekeys.h"

struct conf_installer;

/* path: of corosync.conf; "": every request is refused. */
struct conf_installer *conf_installer_new(struct shared_state *state, struct nodekeys *nodekeys,
                                          const char *path);
void conf_installer_free(struct conf_installer *i);
/* Answers a new request, if there is one. Call it when a node status arrives, and after the
 * milliseconds that it returns (-1: never). */
int conf_installer_tick(struct conf_installer *i);
