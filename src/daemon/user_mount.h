/* user_mount.h: what is different when a user other than root mounts through fusermount3. Both
 * functions do nothing for a daemon that may mount by itself. For daemon_start() only. */
#pragma once

#include "config/options.h"
#include "daemon/fault.h"
#include "engine/engine.h"

/* Refuses what such a mount cannot do, before anything is written. */
errint_t user_mount_check(const struct options *o, struct fault *f);
/* Gives an empty tree to the user, who could not write into root's directory. Call it once the
 * engine runs. A failure is logged, and the next start tries again. */
void user_mount_own_tree(struct engine *engine, struct shared_state *shared);
