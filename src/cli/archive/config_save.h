/* config_save.h: collects this node's configuration for a backup (repo/node_config.h).
 * Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

/* The file of options that the daemon of this status reads, and the definitions of services. It
 * warns of a file that it leaves out, since the tree must be saved in any case. */
GPtrArray *config_save_collect(const struct cli *cli, const json_t *status);
