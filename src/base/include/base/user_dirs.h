/* user_dirs.h: the default run directory of a daemon that a user other than root runs. */
#pragma once

#include "base/base.h"

#define RUN_DIR_SYSTEM "/run/coterie"
#define RUN_DIR_MAX    90u /* bytes: the control socket's path must fit into sockaddr_un */

/* $XDG_RUNTIME_DIR/coterie. Returns false for root, and if the variable does not name a directory
 * of this user's, as after su(1). */
bool user_run_dir(char ret[RUN_DIR_MAX + 1]);
