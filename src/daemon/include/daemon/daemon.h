/* daemon.h: a whole coteried: from parsed options to the exit code. */
#pragma once

#include "config/options.h"

/* Runs until it is told to stop; the return value is the exit code. In the background the calling process returns when the mount answers,
 * with what kept it from answering as one line on standard error. */
int daemon_main(struct options *o, char **argv);

/* If this process was started by a daemon that restarts, does its part in that and returns true. Call before the options are parsed. */
bool daemon_restart_main(int argc, char **argv, int *ret_status);

/* What `coteried --restart RUN-DIR` does; the return value is the exit code. */
int daemon_ask_restart(const char *run_dir);

/* What `coteried --keep-network` does; the return value is the exit code. */
int daemon_keep_network(void);
