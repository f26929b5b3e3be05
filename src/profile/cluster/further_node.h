/* further_node.h: refuses to add a node to corosync.conf while a new node still runs pmxcfs.
 *
 * That node does not get the tree, so its corosync would never learn of the further one, and the
 * ring would keep breaking. Every other edit passes, also one that removes the first node.
 *
 * Any thread, with no lock held. */
#pragma once

#include "daemon/extension.h"

/* 0, or -EBUSY after logging the reason. */
errint_t further_node_check(const struct extension_host *host, const struct op *op);
