/* herald_caller.h: the process that makes the calls, from the daemon's side, and what the two say to each other. Private to herald*.c. */
#pragma once

#include "base/base.h"
#include "core/limits.h"

#include <sys/types.h>

enum herald_call {
        CALL_SCAN,                                                /* who watches: answered in pieces */
        CALL_CREATE, CALL_MKDIR, CALL_UNLINK, CALL_RMDIR, CALL_RENAME,
        CALL_TOUCH, /* name "": the directory itself */
        CALL_CLOSE, /* a file that a TOUCH kept open; -EBADF: none */
        CALL_EXCHANGE = 16,
        CALL_FETCH, /* only looks the name up afresh */
        CALL_BREAK_LEASES
};
/* Of RENAME and EXCHANGE: which of the names are those of real directories. */
enum { CALL_FROM_DIRECTORY = 1, CALL_TO_DIRECTORY = 2 };
/* Both sides are the same program. Paths are those that the kernel has, "/" the root. */
struct herald_command {
        enum herald_call call;
        unsigned bits;   /* of TOUCH: HERALD_MODIFY, HERALD_ATTRIB; of a rename: see above */
        uint32_t device; /* of the mount */
        uint64_t dir;
        union {
                uint64_t to_dir;
                uint64_t ino; /* of CLOSE and BREAK_LEASES, and of TOUCH with HERALD_KEEP_OPEN */
        };
        char path[LIMIT_PATH], to_path[LIMIT_PATH];
        char name[LIMIT_NAME + 1], to_name[LIMIT_NAME + 1];
};
#define HERALD_INOS 512u
#define HERALD_OPEN_MAX 512u /* files that are kept open */
struct herald_answer {
        int32_t error;
        bool more;       /* a further answer follows */
        bool incomplete; /* SCAN: not everything could be looked at, or all of the mount is watched */
        uint32_t n;
        uint64_t inos[HERALD_INOS];
};

#define HERALD_SOCKET 3 /* descriptor, in the process */
#define HERALD_SOCKET_NAME "herald.sock" /* in the run directory */

struct herald_caller {
        pid_t pid; /* 0: none */
        int fd, pidfd;
        bool guest; /* a service of its own: not our child */
};
errint_t herald_caller_start(const char *mountpoint, struct herald_caller *ret);
/* Where a guest comes, who has rights that we do not have; it is told the mount point first. Non-blocking. */
errint_t herald_door_open(const char *run_dir, int *ret_listener);
void herald_door_close(const char *run_dir, int *listener);
/* -EAGAIN: nobody is there; -EMFILE, -ENFILE, -ENOMEM, -ENOBUFS: he cannot be let in for now, and waits; -EPERM: who came is not our user, or
 * cannot be held by a pidfd. */
errint_t herald_door_take(int listener, const char *mountpoint, struct herald_caller *ret);
/* -ETIMEDOUT: not within the time; -EPIPE: it has ended; -ECANCELED: wake, a waker that is left as it is, became readable. */
errint_t herald_caller_send(struct herald_caller *c, const struct herald_command *command);
errint_t herald_caller_hear(struct herald_caller *c, struct herald_answer *ret, int timeout_ms, int wake);
void herald_caller_kill(struct herald_caller *c);
void herald_caller_dismiss(struct herald_caller *c); /* the daemon ends, and so is it to */
bool herald_caller_ended(struct herald_caller *c, int wait_ms); /* it is not waited for yet */
void herald_caller_reap(struct herald_caller *c);               /* after it has ended */
