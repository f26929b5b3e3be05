/* forewarn.h: says what a change to the tree will do to the local files of services. This node's
 * files are read; another node's are as its runner last reported them. Main thread only. */
#pragma once

#include "cli.h"
#include "core/txn.h"

/* Warns of the local changes that the entries will replace. TXN_CHECK stands for a content that is
 * not known yet. */
void forewarn(const struct cli *cli, int root, const struct txn_entry *entries, size_t n);
