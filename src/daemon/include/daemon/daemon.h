/* daemon.h: a whole coteried: from parsed options to the exit code. */
#pragma once

#include "config/options.h"

struct extension;

/* All of coteried, with an extension (daemon/extension.h) or NULL; the return value is the exit code. */
int daemon_program(int argc, char **argv, const struct extension *extension);
/* The two halves of that, for a program with a command line of its own. The first prepares the process; if a daemon started it, as its helper or
 * successor, it plays that part and returns true. The second takes the arguments of coteried; `shown` is what ps(1) shows after a restart. */
bool daemon_program_begin(int argc, char **argv, const struct extension *extension, int *ret_status);
int daemon_program_run(int argc, char **argv, char **shown, const struct extension *extension);

/* Runs until it is told to stop; the return value is the exit code. In the background the calling process returns when the mount answers,
 * with what kept it from answering as one line on standard error. */
int daemon_main(struct options *o, char **argv, const struct extension *extension);

/* If this process was started by a daemon that restarts, does its part in that and returns true. Call before the options are parsed. */
bool daemon_restart_main(int argc, char **argv, const struct extension *extension, int *ret_status);

/* What `coteried --restart RUN-DIR` does; the return value is the exit code. */
int daemon_ask_restart(const char *run_dir);

/* What `coteried --keep-network` does; the return value is the exit code. */
int daemon_keep_network(void);
