/* public_id.h: the file cluster-id, by which Proxmox VE and backup programs tell clusters apart. It
 * has nothing to do with the id of a database (core/cluster_id.h).
 *
 * It is a stored file, so it is replicated, backed up and exported like any other. A single host
 * makes it at its start, and a cluster when more than half of its nodes are synced. All of those
 * may try, since the transaction holds only if the path is still as the node has seen it.
 *
 * Each node refuses to send an operation that would change the file. Applying operations is the
 * same as without it, so the tree stays equal on a node whose release does not know the file.
 *
 * Main thread, except where noted. Free it only after the engine has stopped. */
#pragma once

#include "daemon/extension.h"

struct public_id;

/* Borrows the host. `forced_local`: the daemon was started with -l. The file can then be removed or
 * moved away, and is made only at the start, and only if the tree has no corosync.conf. */
struct public_id *public_id_new(const struct extension_host *host, const struct tree *t,
                                bool forced_local);
void public_id_free(struct public_id *p);
/* Under the state's write lock, after an operation was applied or the tree was replaced. */
void public_id_tree_changed(struct public_id *p, const struct tree *t);
/* Call it while the profile allows writes. Submits an operation if one is due, and wakes the main
 * thread when that has ended. Returns the milliseconds until the next call is due, or -1. */
int public_id_advance(struct public_id *p);
/* Whether advance has found nothing left to do, or has met a failure that will not pass soon. */
bool public_id_is_settled(const struct public_id *p);
/* Why this node must not send the operation, or NULL. Any thread; it takes no lock. */
const char *public_id_forbids(const struct public_id *p, const struct op *op);
