/* import_status.h: how `coterie import pmxcfs` tells coteried-pmxcfs that the disk is full.
 *
 * The profile must not advise replacing a sound database then. Users' scripts expect CTL_FAILED for
 * every failure, so the command has a status of its own for this only if the variable is set. Both
 * programs come from one release, and nothing else may rely on this. */
#pragma once

#define IMPORT_BY_PROFILE_VARIABLE "COTERIE_IMPORT_BY_PROFILE"
#define IMPORT_EXIT_DISK_FULL      28

/* While a node has an imported tree and no cluster, its daemon publishes pmxcfs's change counter
 * under this key, in decimal. `coterie cluster init` compares them. */
#define IMPORT_VERSION_KEY "coteried.imported"
