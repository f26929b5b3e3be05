/* process.h: entry point of the helper process that replays remote changes on the mount (see
 * herald.h).
 *
 * Called by main() in place of the daemon, before any thread exists. Borrows argv. */
#pragma once

#define HERALD_ARGUMENT       "--herald"    /* started by the daemon */
#define HERALD_GUEST_ARGUMENT "--herald-of" /* started by a service manager; takes RUN-DIR */
#define HERALD_GONE           75            /* exit code of the latter when the daemon has exited */

/* Returns the exit code. */
int herald_process(int argc, char **argv);
