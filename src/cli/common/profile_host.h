/* profile_host.h: fits remedies to a host whose daemon is the pmxcfs profile. It has another unit
 * and other paths, and Proxmox VE's tools manage its nodes. */
#pragma once

#include "cli.h"

#define PROFILE_CONFIG   "/etc/coterie/pmxcfs.conf"
#define PROFILE_DATABASE "/var/lib/pve-cluster/config.db"
#define PROFILE_MOUNT    "/etc/pve"

/* Whether the command addresses the profile, which need not be running. */
bool profile_host_is_addressed(const struct cli *cli);
/* Returns the message as it applies to the addressed daemon. g_free it. */
char *profile_host_reword(const struct cli *cli, const char *text);
