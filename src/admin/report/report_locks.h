/* report_locks.h: lists the holders of locks and their waiters.
 *
 * Called by commands and reports, from any thread. The caller frees the returned strings. */
#pragma once

#include "base/base.h"
#include "core/limits.h"
#include "ctl/server.h"
#include "fuse/fuse.h"
#include "net/net.h"

/* JSON, which also lists the fenced processes of this node.
 * For a peer that only reads, it omits paths that not every user can list, also in the names of
 * other users' leases. edge is NULL until mounted. */
char *report_locks(struct shared_state *state, struct fs *fs, struct net *net,
                   struct fuse_edge *edge, struct ctl_peer peer);
/* Appends the content of .coterie/locks, which is always public. Stops when e is full. */
errint_t report_locks_lines(struct shared_state *state, struct net *net, struct fuse_edge *edge,
                            struct enc *e);
/* Whether every user can list each directory on this path. */
bool report_path_is_public(const struct tree *tree, const char *path);

/* kernel_locks.c: the locks that the kernel manages itself on the mount: all locks with
 * posix_locks=local, otherwise flock(2) on directories. */
struct kernel_lock {
        bool flock, write, waits;
        int32_t pid; /* 0 if unknown, as for open file description locks */
        uint64_t ino, start, end;
        char program[LIMIT_PROGRAM]; /* see caller_program */
};

/* device is major << 20 | minor. The list is empty if /proc is not mounted. */
void kernel_locks_read(uint32_t device, struct kernel_lock **ret, size_t *ret_n);
