/* interim.h: serves the FUSE connection between the death of a daemon and the start of the next.
 *
 * The guardian has the same open file of /dev/fuse as the dead daemon, so it can answer the
 * requests that the daemon had read. The crash table lists those, and what the kernel has cached.
 *
 * New requests are read and queued for the next daemon, in a crash table of their own. A close is
 * answered at once: whoever starts that daemon may have a file open on the mount, and closes it in
 * execve(2).
 *
 * For the guardian process (struct guardian_calls), which has one thread. Nothing here waits, and
 * the object lives until the process exits. */
#pragma once

#include "base/base.h"

#include <sys/types.h>

struct fuse_interim;

/* Fails the calls under way. Expires all attributes, so that path walks and stat(2) have to ask,
 * and drops the pages of open files. Borrows the descriptors. The calls of `manager`, the process
 * that is to start the next daemon, fail instead of waiting; 0: it is not known.
 * NULL: the table is unusable. */
struct fuse_interim *fuse_interim_begin(int connection, int table, pid_t manager);
/* Takes new requests. `exited`: no thread of the daemon is left that could take one. Returns the
 * milliseconds until the next call is due, or -1 if only the connection has to be polled. */
int fuse_interim_serve(struct fuse_interim *i, bool exited);
/* Makes the queued calls release their locks and start over. */
void fuse_interim_retry(struct fuse_interim *i);
int fuse_interim_queue_fd(const struct fuse_interim *i);
