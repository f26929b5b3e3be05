/* config_restore.h: `coterie repo restore --node-config`: puts a node's options and definitions of
 * services back. They go into this machine's directories for them, or below --to. A backup gives
 * only their names (repo/node_config.h).
 *
 * Functions that return int return an exit status, after printing one line if it is not 0.
 * Main thread only. */
#pragma once

#include "session.h"

struct config_restore;
/* Compares the files with those that exist, and asks before any is replaced. It writes nothing. */
int config_restore_prepare(struct repo_session *s, const struct backup *b,
                           struct snapshot *snapshot, struct config_restore **ret);
/* Writes them, unless this is a dry run. Each gets a line, or an entry in the result. */
int config_restore_write(const struct config_restore *r, json_t *result);
void config_restore_free(struct config_restore *r);
DEFINE_FREEP(config_restore_free, struct config_restore)
