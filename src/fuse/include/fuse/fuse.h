/* fuse.h: the kernel edge: a thin low-level adapter. Requests in, replies and invalidations out. Mounts by mount(2), receives on its own
 * worker threads, decodes raw what libfuse 3.14 does not (TMPFILE, KILLPRIV_V2 flags, SETXATTR_EXT). */
#pragma once

#include "fs/fs.h"

struct fuse_edge_config {
        struct fs *fs;
        struct metrics *metrics;
        const char *mountpoint;
        const char *source;       /* shown in /proc/mounts */
        bool plain;               /* there, root's mount looks like that of pmxcfs (base/mounts.h) */
        unsigned threads;         /* 0: number of cores + 2, at most 16 */
        bool allow_dev, allow_suid; /* default nodev,nosuid */
        bool no_exec;
        const char *contexts[4];  /* SELinux: context, fscontext, defcontext, rootcontext; NULL or "": none */
        bool read_only;
        bool posix_locks_local;   /* FLUSH is not wanted where nothing was written */
        bool quick_wakeup;        /* processors may be kept from sleeping while requests come densely */
        bool cache;               /* false: all timeouts 0 (for tests) */
        bool standalone;          /* no other node changes the tree */
        bool recovered;           /* a daemon of this mount has crashed */
        struct crash_table *crash_table; /* see fuse/crash.h; stays the caller's until fuse_edge_free. NULL: there is none */
        bool no_prune, no_expire; /* behave as on a kernel without FUSE_NOTIFY_PRUNE; without FUSE_EXPIRE_ONLY */
        unsigned max_write;       /* 0: what the kernel gives, at most 1 MiB */
        /* The epoch in whose order operations are being acknowledged: the answer to one needs that the kernel was told of those before it, and
         * of no others. 0: answers may need anything, as while the members of a cluster change. From any thread; NULL: always 0. */
        uint64_t (*order)(void *ctx);
        bool keep_dead;                           /* after an abort (-ECONNABORTED), the dead mount is left in place */
        void (*ended)(void *ctx, errint_t error); /* the session ended (unmounted from outside, error); from a worker thread */
        void *ctx;
};
struct fuse_edge;
/* Is this a place to mount? A dead mount there stays until the new one is at hand: programs would find an empty directory meanwhile, and
 * might write into it. -EBUSY: somebody serves it, or is mounted there and does not answer, which takes 3 s to find out. One line of what
 * is wrong and the remedy in reason. */
errint_t fuse_mount_check(const char *mountpoint, char *reason, size_t reason_size);
/* Cuts the connection of the coteried that is mounted there, if one is: for one that was killed and cannot end. */
void fuse_mount_cut(const char *mountpoint);
/* Prepares the mountpoint, mounts, starts workers, returns when INIT was answered. One line of what
 * failed and the remedy in ret_reason. */
errint_t fuse_edge_start(const struct fuse_edge_config *config, struct fuse_edge **ret, char *ret_reason, size_t reason_size);
/* Writes back mapped pages, unmounts (MNT_DETACH if busy), joins threads. Requests that still wait for an operation get a moment, then
 * EIO; they may be finished later. Invalidations from now on are done at once. Not from a worker thread (`ended`). */
void fuse_edge_stop(struct fuse_edge *e);
void fuse_edge_free(struct fuse_edge *e); /* after fuse_edge_stop, when nobody invalidates any more */
/* Invalidates the kernel's caches for a change set; done(seq) is called when everything up to it is clear, in order, from a thread of
 * the notification pool; with nothing to do, at once from here. `local`: the kernel asked for it itself and knows. */
void fuse_edge_invalidate(struct fuse_edge *e, const struct change_set *changes, uint64_t seq, bool local, void (*done)(void *ctx, uint64_t seq), void *ctx);
/* A standalone edge does not list the names that the kernel caches. So it has to learn which ones an operation changes behind the kernel's
 * back before the operation is logged, for the sake of the next daemon after a crash. Any edge keeps a transaction out of sight from here
 * on, until it is invalidated. With the state's write lock; e may be NULL. */
void fuse_edge_expect(struct fuse_edge *e, const struct change_set *changes, uint64_t seq, bool local);
/* Between that and fuse_edge_invalidate, before the operation is logged. Readers wait for the invalidation of a transaction, so it begins
 * here. e may be NULL. */
void fuse_edge_changed(struct fuse_edge *e, const struct change_set *changes, uint64_t seq);
void fuse_edge_invalidate_inode(struct fuse_edge *e, uint64_t ino);
/* The same, then done is called from the notification pool. It waits behind no name. Without an edge, done is called at once. */
void fuse_edge_drop_pages(struct fuse_edge *e, uint64_t ino, void (*done)(void *ctx), void *ctx);
/* A change set, and with it the cluster, waits a tenth of this and at most 500 ms for a process that keeps a lock of the kernel's and does not
 * run, and half of it for the kernel to fetch many new owners. Between start and stop, from any thread. */
void fuse_edge_set_ack_timeout(struct fuse_edge *e, uint64_t ms);
bool fuse_edge_knows(const struct fuse_edge *e, uint64_t ino); /* the kernel was told of it, or is about to be, and has not forgotten it */
/* With the state's lock: another tree was taken over, and fuse_edge_invalidate_all follows. e may be NULL. */
void fuse_edge_replaced(struct fuse_edge *e, const struct tree *old, const struct tree *now);
void fuse_edge_invalidate_all(struct fuse_edge *e, void (*done)(void *ctx, uint64_t seq), void *ctx);
/* A file to which a byte is written to end the connection, whoever uses it: all calls on the mount fail with ENOTCONN from then on. It works
 * from any process, after this one has died as well. Needs CAP_SYS_ADMIN, or fusectl at /sys/fs/fuse/connections. */
errint_t fuse_edge_abort_file(const struct fuse_edge *e, int *ret_fd);
/* Whether a worker has had one request since the last call, or none has taken any although some wait. *mark starts as 0. Any thread. */
bool fuse_edge_is_stuck(struct fuse_edge *e, uint64_t *mark);
struct fuse_kernel_features {
        bool expire, prune; /* FUSE_EXPIRE_ONLY, FUSE_NOTIFY_PRUNE */
};
struct fuse_kernel_features fuse_edge_features(const struct fuse_edge *e);
/* The kernel starts with a root of mode 0, and discards attributes that race with an invalidation: the first caller would get EACCES. This
 * makes a request of the mount. */
void fuse_edge_load_root(const struct fuse_edge *e);
unsigned fuse_edge_max_write(const struct fuse_edge *e);
