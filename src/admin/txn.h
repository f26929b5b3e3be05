/* txn.h: the control command `txn TABLE-LENGTH`. It comes with a memfd, sealed against writing and
 * shrinking, that holds the contents and the table of a transaction (core/txn.h).
 *
 * Runs on the control thread, and answers when the transaction is stable or refused. The body of
 * the answer is the number of steps, in decimal. Borrows its arguments until then. */
#pragma once

#include "admin/cluster.h"

void txn_command(const struct cluster *cluster, struct fs *fs, struct ctl_call *c);
