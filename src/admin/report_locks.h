/* report_locks.h: lists the holders of locks and their waiters.
 *
 * Called by commands and reports, from any thread. The caller frees the returned strings. */
#pragma once

#include "fuse/fuse.h"
#include "net/net.h"

/* JSON. With `public`, omits paths that not every user can list. edge is NULL until mounted. */
char *report_locks(struct shared_state *state, struct net *net, struct fuse_edge *edge,
                   bool public);
/* Appends the content of .coterie/locks, which is always public. Stops when e is full. */
errint_t report_locks_lines(struct shared_state *state, struct net *net, struct fuse_edge *edge,
                            struct enc *e);
