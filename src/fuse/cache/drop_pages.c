/* drop_pages.c: drops the cached pages of an inode and reports when they are gone.
 *
 * A worker must not do this itself: the kernel waits for pages that are being read, and those
 * reads need a worker. */
#include "notify_internal.h"

void fuse_edge_drop_pages(struct fuse_edge *e, uint64_t ino, void (*done)(void *ctx), void *ctx) {
        bool queued = false;
        if (e) {
                struct notify *n = e->notify;
                (void)pthread_mutex_lock(&n->lock);
                queued = !n->stopping;
                if (queued) {
                        struct task *t = task_new(ino, NULL, NULL, 0);
                        t->done = done;
                        t->ctx = ctx;
                        queue_add(&n->inodes, t);
                        (void)pthread_cond_signal(&n->inode_work);
                }
                (void)pthread_mutex_unlock(&n->lock);
        }
        if (!queued)
                done(ctx);
}
