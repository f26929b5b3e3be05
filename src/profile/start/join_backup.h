/* join_backup.h: keeps what a join leaves of the former database.
 *
 * To join a cluster, Proxmox VE stops the daemon, dumps config.db with sqlite3 and removes it. The
 * dump holds the tree, like any copy. But after a crash the log has later changes, and with a full
 * disk only the content file has the large files, so those two are kept beside the dump. */
#pragma once

#include "base/io.h"

/* config.db is absent: moves its other files to backup/config-TIME.db-*. If an earlier version has
 * left its hard link, that becomes backup/config-TIME.db. */
errint_t join_backup_collect(void);
