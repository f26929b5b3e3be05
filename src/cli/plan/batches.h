/* batches.h: submits what is too large for one transaction as several. Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

/* `entries`: struct txn_entry, in the order of txn_path_cmp. */

/* How many fit one transaction for certain. */
guint batches_count_first(const struct cli *cli, const GArray *entries);
/* `gone` has the paths of the directories that are deleted or replaced. Says on standard error that
 * it takes several transactions. A problem says how far they got. */
struct cli_problem batches_submit(const struct cli *cli, const GArray *entries, GHashTable *gone);
