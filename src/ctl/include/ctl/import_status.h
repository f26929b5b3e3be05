/* import_status.h: how `coterie import pmxcfs` tells coteried-pmxcfs that the disk is full.
 *
 * The profile must not advise replacing a sound database then. Users' scripts expect CTL_FAILED for
 * every failure, so the command has a status of its own for this only if the variable is set. Both
 * programs come from one release, and nothing else may rely on this. */
#pragma once

#define IMPORT_BY_PROFILE_VARIABLE "COTERIE_IMPORT_BY_PROFILE"
#define IMPORT_EXIT_DISK_FULL      28
