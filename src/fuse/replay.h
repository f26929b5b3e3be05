/* replay.h: what the receive loop and stopping have to do with replays (fuse/replay.h). Private to src/fuse. */
#pragma once

#include "edge.h"

/* Before a request is handed to libfuse: true: it was the caller's and is answered. Costs others one comparison, and while a replay is under way
 * a look at the names. */
bool replay_takes(struct fuse_edge *e, const struct fuse_in_header *in);
/* A name that is being replayed: what is answered of it now must not be kept by the kernel, unless `ino` is the directory that moves. */
bool replay_holds(struct fuse_edge *e, struct dentry_name name, uint64_t ino);
bool replay_is_caller(struct fuse_edge *e, int32_t pid);
/* The caller of a daemon that has crashed may be in the middle of a call, which must not be carried out. Before the workers start. */
void replay_add_former(struct fuse_edge *e, int32_t pid);
void replay_init(struct replay *r);
void replay_done(struct replay *r);
void replay_stop(struct fuse_edge *e); /* waits until no thread tells the kernel something for a replay; none begins any more */
