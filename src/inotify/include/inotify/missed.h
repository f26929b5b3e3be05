/* missed.h: what a node missed, when it has caught up by difference.
 *
 * The two trees are compared by inode, in the directories that the kernel knows. The result goes to
 * the herald as the change sets of ordinary operations, so watchers get named events and moved
 * directories keep their mounts. Only the engine's runner may call. */
#pragma once

#include "inotify/herald.h"

struct missed;

/* With the state locked. Inode numbers from `lost_ino` on mean other inodes in the two trees. */
struct missed *missed_find(struct fuse_edge *edge, const struct tree *old, const struct state *now,
                           uint64_t lost_ino);
void missed_free(struct missed *m);
DEFINE_FREEP(missed_free, struct missed)

/* Without the state's lock, before and after fuse_edge_invalidate_all: that would detach the mounts
 * of a moved directory, and watchers must not read what it drops. `m` may be NULL. */
void missed_begin(const struct missed *m, struct herald *h);
void missed_end(const struct missed *m, struct herald *h);
