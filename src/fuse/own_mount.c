/* own_mount.c: see own_mount.h. */
#include "own_mount.h"

#include "base/thread.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/syscall.h>
#include <unistd.h>

void own_mount_drop_descriptors(void) {
        /* If this fails for lack of memory, only the guardian can end a wait. */
        if (close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_UNSHARE) == 0)
                (void)close_range(STDIN_FILENO, STDOUT_FILENO, 0);
}

struct own_mount_call {
        void (*run)(void *arg);
        void *arg;
};

static void *call_main(void *arg) {
        const struct own_mount_call *call = arg;

        own_mount_drop_descriptors();
        call->run(call->arg);
        return nullptr;
}

errint_t own_mount_run(void (*run)(void *arg), void *arg) {
        struct own_mount_call call = {.run = run, .arg = arg};
        pthread_t thread;
        const errint_t error = thread_start("own-mount", call_main, &call, &thread);

        if (error == 0)
                (void)pthread_join(thread, nullptr); /* it is joinable */
        return error;
}

int own_mount_open(const char *path, int flags) {
        const long fd = syscall(SYS_openat, AT_FDCWD, path, flags | O_CLOEXEC);

        return fd < 0 ? -errno : (int)fd;
}

void own_mount_closep(int *fd) {
        if (*fd >= 0)
                (void)syscall(SYS_close, steal_fd(fd)); /* nothing was written through it */
}
