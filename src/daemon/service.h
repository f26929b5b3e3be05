/* service.h: notifications to the service manager (sd_notify(3)). Without a manager, these
 * functions do nothing.
 *
 * Any thread may notify; the other functions are for the main thread. Keeps no state. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

void service_notify(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Extends the start's time-out by the size of the database, which is about to be loaded. */
void service_allow_loading(const char *db);
/* In the main process: makes another one the main process, and waits until the manager knows. */
void service_pass_main(pid_t pid);
pid_t service_manager(void); /* its process, or 0 */
/* The guardian judges hangs, so nothing feeds the manager's watchdog. A drop-in may still set one,
 * and a running service keeps the one that it was started with, also through an upgrade. */
void service_disable_watchdog(void);
/* PrivateNetwork= cuts the daemon off from corosync's sockets, so `coteried --keep-network` puts
 * the host's network namespace in the manager's descriptor store before the daemon starts.
 * Returns that descriptor, which the caller then owns, or -1. Clears the LISTEN_* variables. */
int service_take_network(void);
