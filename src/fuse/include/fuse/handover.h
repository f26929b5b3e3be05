/* handover.h: passes a mounted FUSE connection to the next daemon. docs/internals/format.md has the
 * layout. For the one thread that carries out the restart (src/daemon/restart/restart.c). */
#pragma once

#include "fuse/fuse.h"

/* From now on, requests that could start an operation are held. */
void fuse_edge_hold(struct fuse_edge *e);
/* Handles the requests held so far, and goes on holding. Their callers keep kernel locks that a
 * notification may be waiting for. */
void fuse_edge_release(struct fuse_edge *e);
bool fuse_edge_is_handling(struct fuse_edge *e);  /* a request that came before the hold */
bool fuse_edge_is_notifying(struct fuse_edge *e); /* a notification is queued or in the kernel */
/* Stops notifications. False if one is under way. */
bool fuse_edge_freeze(struct fuse_edge *e);
/* Undoes fuse_edge_hold and fuse_edge_freeze. */
void fuse_edge_continue(struct fuse_edge *e);

int fuse_edge_fd(const struct fuse_edge *e); /* borrowed */
/* Ends all threads of a frozen edge. Requests that wait can still be answered. */
void fuse_edge_detach(struct fuse_edge *e);
void fuse_edge_save(struct fuse_edge *e, struct enc *out);

/* Takes over the connection fd. Reads no request yet, but can invalidate. After an error, fd is
 * still open. -EBADMSG, -EPROTO, -ENOMEM, -EAGAIN. */
errint_t fuse_edge_adopt(const struct fuse_edge_config *config, int fd, struct dec *d,
                         struct fuse_edge **ret);
/* Handles the requests that were passed on, and starts the workers. */
errint_t fuse_edge_serve(struct fuse_edge *e);
/* Frees an adopted edge that has not served. The mount stays. */
void fuse_edge_abandon(struct fuse_edge *e);
