/* fusermount.c: see fusermount.h. The helper sends the opened /dev/fuse over the socket whose
 * number is in _FUSE_COMMFD. libfuse can run it too, but lets it write to the standard error, which
 * a daemon in the background does not have. */
#include "base/fusermount.h"

#include "base/attachment.h"
#include "base/child.h"
#include "base/io.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#define HELPER "fusermount3"

bool fusermount_is_needed(void) {
        /* This takes the same right as mount(2), and mounts nothing. */
        cleanup_fd int context = fsopen("fuse", FSOPEN_CLOEXEC);

        return context < 0 && errno == EPERM && geteuid() != 0;
}

bool fusermount_is_installed(void) {
        g_autofree char *path = g_find_program_in_path(HELPER);

        return path != NULL;
}

/* socket_fd: CHILD_NULL if the helper has nothing to send. */
static errint_t run_helper(const char *const *argv, int socket_fd,
                           char message[FUSERMOUNT_MESSAGE_SIZE]) {
        g_auto(GStrv) env = g_environ_setenv(g_get_environ(), "_FUSE_COMMFD", "3", TRUE);
        char said[FUSERMOUNT_MESSAGE_SIZE] = "";
        const struct child c = {.argv = argv,
                                .env = env,
                                .fds = {CHILD_NULL, 0, 0, socket_fd},
                                .isolated = true,
                                .output = said,
                                .output_size = sizeof(said)};
        int status = -1;
        errint_t r = child_run(&c, &status);

        if (r < 0) {
                (void)snprintf(message, FUSERMOUNT_MESSAGE_SIZE, "cannot run " HELPER ": %s",
                               strerror(-r));
                return -ENOENT;
        }
        (void)snprintf(message, FUSERMOUNT_MESSAGE_SIZE, "%s",
                       said[0] ? g_strdelimit(g_strchomp(said), "\n", ' ') : HELPER " failed");
        return status == 0 ? 0 : -EPERM;
}

errint_t fusermount_mount(const char *path, const char *options, int *ret_fd,
                          char message[FUSERMOUNT_MESSAGE_SIZE]) {
        int fds[2];

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0) {
                errint_t error = -errno;
                (void)snprintf(message, FUSERMOUNT_MESSAGE_SIZE, "%s", strerror(-error));
                return error;
        }
        cleanup_fd int ours = fds[0];
        cleanup_fd int theirs = fds[1];
        errint_t error = run_helper((const char *const[]){HELPER, "-o", options, "--", path, NULL},
                                    theirs, message);
        int fd = -1;
        if (error == 0 && io_is_readable(ours, 0))
                (void)attachment_receive(ours, &(char){0}, 1, &fd); /* fd tells */
        if (fd < 0)
                return error ?: -EPROTO;
        *ret_fd = fd;
        return 0;
}

errint_t fusermount_unmount(const char *path, int flags) {
        char message[FUSERMOUNT_MESSAGE_SIZE];
        bool lazy = flags & MNT_DETACH;

        if (umount2(path, flags) == 0)
                return 0;
        if (errno != EPERM || geteuid() == 0)
                return -errno;
        if (run_helper((const char *const[]){HELPER, lazy ? "-uz" : "-u", "--", path, NULL},
                       CHILD_NULL, message) == 0)
                return 0;
        return lazy ? -EPERM : -EBUSY;
}
