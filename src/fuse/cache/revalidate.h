/* revalidate.h: makes the kernel revalidate a name in a paused directory, without its lock.
 *
 * A thread of the daemon looks the name up, and its permission check is answered with ESTALE. The
 * kernel repeats the walk and revalidates the name, which drops it if it is stale. The thread may
 * then wait for the directory's lock; its work is done by then.
 *
 * Private to src/fuse. Any thread; the lock is a leaf. */
#pragma once

#include "edge.h"

struct revalidator;
struct revalidator *revalidator_new(struct fuse_edge *e);
/* Waits for all threads. Their requests must be served. */
void revalidator_stop(struct revalidator *r);
bool revalidator_is_busy(struct revalidator *r);
void revalidator_free(struct revalidator *r);

struct revalidation;
struct revalidation *revalidation_start(struct revalidator *r, struct dentry_name name);
/* 0: the kernel no longer uses what it had cached. -EINPROGRESS. Any other error: it failed, for
 * instance because the daemon may not search the path, or too many are under way. */
errint_t revalidation_result(struct revalidation *v);
void revalidation_release(struct revalidation *v); /* NULL is fine */

enum revalidator_answer { REVALIDATOR_NOT_MINE, REVALIDATOR_PASS, REVALIDATOR_ESTALE };
/* How to answer a GETATTR of a paused directory by thread `pid`. */
enum revalidator_answer revalidator_getattr(struct revalidator *r, int32_t pid, uint64_t dir);

/* Opens an inode by its path, with O_PATH. That can wait like any program's call, so it is only for
 * the threads of own_mount.h. */
errint_t open_in_mount(const struct fuse_edge *e, uint64_t ino, int *ret);
/* The same by the given path of the tree. -EXDEV: it leads to something else. */
errint_t open_in_mount_at(const struct fuse_edge *e, uint64_t ino, const char *inside, int *ret);
