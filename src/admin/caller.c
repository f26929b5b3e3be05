/* caller.c: see admin/caller.h. */
#include "admin/caller.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void caller_program(int32_t pid, char program[LIMIT_PROGRAM]) {
        char path[48], name[LIMIT_PROGRAM + 1];

        memset(program, 0, LIMIT_PROGRAM);
        if (pid <= 0)
                return;
        (void)snprintf(path, sizeof(path), "/proc/%d/comm", (int)pid);
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return;
        ssize_t n = read(fd, name, sizeof(name));
        while (n > 0 && name[n - 1] == '\n')
                n--;
        if (n > 0)
                memcpy(program, name, MIN_OF((size_t)n, (size_t)LIMIT_PROGRAM));
}

struct op_caller caller_of(const struct ctl_call *c) {
        struct ctl_peer peer = ctl_call_peer(c);
        struct op_caller caller = {.uid = peer.uid, .gid = peer.gid, .pid = peer.pid};
        caller_program(peer.pid, caller.program);
        return caller;
}
