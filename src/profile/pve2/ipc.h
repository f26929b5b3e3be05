/* ipc.h: serves pve2 over libqb's shared-memory IPC, on a thread of its own. libqb's callbacks have
 * no context, so a process has at most one. Main thread only. */
#pragma once

#include "service.h"

errint_t ipc_start(struct service *service); /* -EADDRINUSE: another process serves pve2 */
void ipc_stop(void);                         /* disconnects all clients; harmless if not started */
