/* exclusions.h: the setting history_exclude, whose patterns are stored from the root of the tree.
 *
 * The command of 0.4.0 and earlier stored a pattern with the mount point as it was, and that
 * excludes nothing. The daemon cannot reinterpret it, because all nodes must exclude the same
 * paths, whatever their mount points. So the user is told. `status` is the daemon's;
 * g_free results. */
#pragma once

#include "cli.h"

/* The value to store for one that the user gave. */
char *exclusions_rooted(const struct cli *cli, const json_t *status, const char *value);
/* The stored value; "" if the daemon does not tell it. */
char *exclusions_ask(const struct cli *cli);
/* If the stored value has patterns with the mount point, says so, and sets the remedy; else NULL.
 */
char *exclusions_fault(const struct cli *cli, const json_t *status, const char *value,
                       char **ret_remedy);
void exclusions_warn(const struct cli *cli, const char *value); /* prints those two */
