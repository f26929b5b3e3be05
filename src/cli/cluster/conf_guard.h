/* conf_guard.h: changes of corosync.conf that `corosync -t` accepts, but that a running cluster
 * cannot take. Private to the command. */
#pragma once

#include "conf_files.h"

/* Returns 0, or an exit code after printing why. With `force`, the members may lose their quorum,
 * and `draft` may be older than the cluster's file or have keys that conf_keys.h objects to. */
int conf_guard(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
               const struct conf_file *draft, bool force);
