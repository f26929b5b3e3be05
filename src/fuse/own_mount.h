/* own_mount.h: how the daemon calls into its own mount.
 *
 * Once a worker has read a request, SIGKILL does not end the wait for the answer; only the end of
 * the connection does. The connection ends when /dev/fuse is closed, which is when the last thread
 * that shares the daemon's descriptors has exited. So a thread that may wait for the mount gives
 * those descriptors up first, or else a killed daemon would wait for itself for ever.
 *
 * Such a thread must not log, wake a loop or run the engine, since all of these need descriptors.
 * Its own ones are in /proc/thread-self/fd. Private to src/fuse. */
#pragma once

#include "base/base.h"

/* For the rest of the calling thread's life. Only standard error stays open. */
void own_mount_drop_descriptors(void);

/* Calls `run` on a new thread that has dropped them, and waits for it. */
errint_t own_mount_run(void (*run)(void *arg), void *arg);

/* open(2) and close(2) for such a thread. ThreadSanitizer does not see them: it would take equal
 * numbers in different threads for one descriptor. Opening returns a descriptor or -errno. */
int own_mount_open(const char *path, int flags);
void own_mount_closep(int *fd);
#define cleanup_own_fd CLEANUP(own_mount_closep)
