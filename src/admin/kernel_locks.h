/* kernel_locks.h: lists the locks that the kernel manages itself on the mount: all locks with
 * posix_locks=local, otherwise flock(2) on directories.
 *
 * Called by the lock report, from any thread. The caller frees the result. */
#pragma once

#include "base/base.h"
#include "core/limits.h"

struct kernel_lock {
        bool flock, write, waits;
        int32_t pid; /* 0 if unknown, as for open file description locks */
        uint64_t ino, start, end;
        char program[LIMIT_PROGRAM]; /* see caller_program */
};

/* device is major << 20 | minor. The list is empty if /proc is not mounted. */
void kernel_locks_read(uint32_t device, struct kernel_lock **ret, size_t *ret_n);
