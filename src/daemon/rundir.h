/* rundir.h: the run directory, which one daemon holds by locking its pid file.
 *
 * Main thread only. The object owns the lock and the pid file. */
#pragma once

#include "daemon/fault.h"

struct rundir;

/* Creates the directory if needed and locks it. Returns -EBUSY if another daemon holds it. */
errint_t rundir_open(const char *path, struct rundir **ret, struct fault *f);
/* The same in a restart: takes the predecessor's pid file, which is locked already. */
errint_t rundir_adopt(const char *path, int pid_file, bool made, struct rundir **ret,
                      struct fault *f);
int rundir_fd(const struct rundir *r); /* the pid file; borrowed */
bool rundir_was_made(const struct rundir *r);
/* Removes the pid file, and the directory if it is empty and rundir_open created it. */
void rundir_close(struct rundir *r);
const char *rundir_path(const struct rundir *r);
/* Lets the group enter the directory, or logs a warning that it cannot. */
void rundir_admit(struct rundir *r, uint32_t gid);
/* True if the holder was killed but still has a thread blocked in the kernel. */
bool rundir_holder_is_dying(const char *path);
/* True if the holder has ended, or is about to. A herald that it was starting shares the lock until
 * it execs. */
bool rundir_holder_is_gone(const char *path);
/* The standby of a restart tells starting daemons that it looks after the mount. */
void rundir_mark_standby(int pid_file);
bool rundir_has_standby(const char *path);
