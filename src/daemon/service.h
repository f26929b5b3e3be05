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
/* In a process that was made the main one: the watchdog is now its to feed. */
void service_become_main(void);
pid_t service_manager(void); /* its process, or 0 */
/* How often to send WATCHDOG=1, or 0 if there is no watchdog. */
uint64_t service_watchdog_ms(void);
/* PrivateNetwork= cuts the daemon off from corosync's sockets, so `coteried --keep-network` puts
 * the host's network namespace in the manager's descriptor store before the daemon starts.
 * Returns that descriptor, which the caller then owns, or -1. Clears the LISTEN_* variables. */
int service_take_network(void);
