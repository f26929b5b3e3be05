/* herald_caller.c: starting or letting in, asking and ending the process. A fresh program rather than a fork of the daemon, which has
 * threads and a tree in memory that it would keep a copy of. */
#include "base/child.h"
#include "herald_caller.h"
#include "inotify/process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

extern char **environ;

/* A terminal's signals go to the daemon's group. No pipe of whoever started the daemon is held open. */
static errint_t spawn(const char *mountpoint, int theirs, pid_t *ret) {
        const struct child c = {.argv = CHILD_ARGV("coteried", HERALD_ARGUMENT, mountpoint), .program = "/proc/self/exe",
                                .fds = {CHILD_NULL, CHILD_NULL, CHILD_NULL, [HERALD_SOCKET] = theirs}, .own_session = true};
        return child_start(&c, ret);
}

errint_t herald_caller_start(const char *mountpoint, struct herald_caller *ret) {
        cleanup_fd int ours = -1, theirs = -1;
        int fds[2];
        pid_t pid;

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0)
                return -errno;
        ours = fds[0];
        /* Not HERALD_SOCKET itself, which would keep close-on-exec. */
        theirs = fcntl(fds[1], F_DUPFD_CLOEXEC, HERALD_SOCKET + 1);
        (void)close(fds[1]);
        if (theirs < 0)
                return -errno;
        errint_t error = spawn(mountpoint, theirs, &pid);
        if (error < 0)
                return error;
        *ret = (struct herald_caller){.pid = pid, .fd = steal_fd(&ours), .pidfd = pidfd_open(pid, 0)};
        return 0;
}

/* --- guests */

static errint_t door_address(const char *run_dir, struct sockaddr_un *ret) {
        *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
        int n = snprintf(ret->sun_path, sizeof(ret->sun_path), "%s/" HERALD_SOCKET_NAME, run_dir);
        return n < 0 || (size_t)n >= sizeof(ret->sun_path) ? -ENAMETOOLONG : 0;
}

errint_t herald_door_open(const char *run_dir, int *ret_listener) {
        struct sockaddr_un address;
        errint_t error = door_address(run_dir, &address);
        cleanup_fd int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

        if (error < 0)
                return error;
        if (fd < 0 || (unlink(address.sun_path) < 0 && errno != ENOENT))
                return -errno;
        /* Nobody can connect before it listens. */
        if (bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0 || chmod(address.sun_path, 0600) < 0 || listen(fd, 1) < 0)
                return -errno;
        *ret_listener = steal_fd(&fd);
        return 0;
}

void herald_door_close(const char *run_dir, int *listener) {
        struct sockaddr_un address;

        if (*listener >= 0 && door_address(run_dir, &address) == 0)
                (void)unlink(address.sun_path); /* gone already if somebody emptied the directory */
        cleanup_fdp_(listener);
}

errint_t herald_door_take(int listener, const char *mountpoint, struct herald_caller *ret) {
        cleanup_fd int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC), pidfd = -1;
        struct ucred peer;
        socklen_t len = sizeof(peer);

        if (fd < 0)
                return -errno;
        if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0 || peer.uid != geteuid() || peer.pid <= 0 ||
            (pidfd = pidfd_open(peer.pid, 0)) < 0)
                return -EPERM;
        /* If it is still there now, the descriptor is of no other that got its number. */
        if (send(fd, mountpoint, strlen(mountpoint), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
                return -EPERM;
        *ret = (struct herald_caller){.pid = peer.pid, .fd = steal_fd(&fd), .pidfd = steal_fd(&pidfd), .guest = true};
        return 0;
}

/* --- talking */

errint_t herald_caller_send(struct herald_caller *c, const struct herald_command *command) {
        ssize_t n = send(c->fd, command, sizeof(*command), MSG_NOSIGNAL | MSG_DONTWAIT);
        return n == (ssize_t)sizeof(*command) ? 0 : n < 0 && errno == EAGAIN ? -ETIMEDOUT : -EPIPE;
}

errint_t herald_caller_hear(struct herald_caller *c, struct herald_answer *ret, int timeout_ms, int wake) {
        struct pollfd fds[2] = {{.fd = c->fd, .events = POLLIN}, {.fd = wake, .events = POLLIN}};
        int n = poll(fds, wake >= 0 ? 2 : 1, timeout_ms);

        if (n == 0)
                return -ETIMEDOUT;
        if (n < 0)
                return errno == EINTR ? -ECANCELED : -errno;
        if (fds[0].revents == 0)
                return -ECANCELED;
        return recv(c->fd, ret, sizeof(*ret), MSG_DONTWAIT) == (ssize_t)sizeof(*ret) ? 0 : -EPIPE;
}

void herald_caller_kill(struct herald_caller *c) {
        if (c->guest)
                (void)pidfd_send_signal(c->pidfd, SIGKILL, NULL, 0);
        else
                (void)kill(c->pid, SIGKILL); /* not reaped yet, so it is no other */
}

/* A guest that was killed would be a failure to its service manager. */
void herald_caller_dismiss(struct herald_caller *c) {
        if (c->guest)
                (void)shutdown(c->fd, SHUT_RDWR); /* whoever has ended already needs none */
        else
                herald_caller_kill(c);
}

bool herald_caller_ended(struct herald_caller *c, int wait_ms) {
        siginfo_t info = {0};
        struct pollfd end = {.fd = c->pidfd, .events = POLLIN};

        if (c->guest)
                return poll(&end, 1, wait_ms) > 0;
        if (wait_ms != 0 && c->pidfd >= 0)
                (void)poll(&end, 1, wait_ms);
        return waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid != 0;
}

void herald_caller_reap(struct herald_caller *c) {
        if (!c->guest)
                (void)waitpid(c->pid, NULL, 0);
        cleanup_fdp_(&c->fd);
        cleanup_fdp_(&c->pidfd);
        *c = (struct herald_caller){.fd = -1, .pidfd = -1};
}
