/* profile.h: the pmxcfs profile as an extension of the daemon. It owns the other modules of this
 * layer and connects them. */
#pragma once

#include "daemon/extension.h"

extern const struct extension pmxcfs_profile;

/* The command line has -l. Call it before the daemon starts or resumes. */
void profile_force_local(void);
