/* absent.h (private to admin): the nodes that this one is waiting for, and
 * `coterie cluster force-quorum`, which goes on without them. */
#pragma once

#include "admin/cluster.h"

/* Writes a list such as "node 1 (one), node 3 (three)". */
void absent_nodes(const struct cluster *cluster, const struct repl_status *s, char *buf,
                  size_t size);
/* Takes the next step towards a writable node and answers at once; the client repeats the call. */
void absent_force_command(const struct cluster *cluster, struct ctl_call *c);
