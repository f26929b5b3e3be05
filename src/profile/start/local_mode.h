/* local_mode.h: takes a member's database back into its cluster after -l.
 *
 * Each standalone start gives the database a new cluster id and epoch. Before the first one, the
 * file config.db-local records both as they were (local_record.h). The next normal start restores
 * them. It notes the local changes as acknowledged, so they win against epochs without changes
 * (protocol.md, rule 4). Against later epochs with changes, they become conflict records.
 *
 * Call these before the daemon opens the database; `loaded` describes it. */
#pragma once

#include "store/store.h"

#define LOCAL_MODE_DAMAGED (-EILSEQ) /* from local_mode_return: the record cannot be parsed */

errint_t local_mode_enter(const struct store_loaded *loaded);
/* Does nothing unless local_mode_enter was called for this database. */
errint_t local_mode_return(const struct store_loaded *loaded);
/* The node was separated from its cluster, or its database was removed. */
errint_t local_mode_forget(void);
