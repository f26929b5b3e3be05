/* join_backup.h: keeps the tree from before a join.
 *
 * To join a cluster, Proxmox VE dumps config.db with sqlite3 and removes it. The dump is of no use
 * for our format, so the file has a second name, a hard link, which outlasts the removal. */
#pragma once

#include "base/io.h"

/* Points the link at the present config.db; a repair replaces that file. Logs a failure. */
void join_backup_prepare(void);
/* config.db is absent: moves what is left of the database to backup/config-TIME.db. */
errint_t join_backup_collect(void);
