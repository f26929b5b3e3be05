/* target_commands.h: local changes in targets, for the commands that mention them. */
#pragma once

#include "rollout/target.h"

#include <jansson.h>

/* The installed files that differ on this node, as
 * [{"path": LOCAL, "change": "changed"|"removed"}]. *ret is set after a problem too. */
char *target_local_changes(const struct definition *d, json_t **ret);
/* One line on `n` such files, with the commands that show, publish and discard them; g_free it. */
char *target_changes_text(const char *service, size_t n, const char *first_path);
