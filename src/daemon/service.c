/* service.c: the notification protocol of systemd: datagrams of NAME=VALUE lines to $NOTIFY_SOCKET (sd_notify(3)). So small that the
 * daemon does not depend on libsystemd for it, and the same program runs without systemd. */
#include "service.h"

#include "daemon/daemon.h"
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define FDS_FIRST    3 /* SD_LISTEN_FDS_START */
#define NETWORK_NAME "network"

/* One datagram, with a descriptor if fd is not negative. */
static errint_t notify(const char *text, size_t len, int fd) {
        const char *path = getenv("NOTIFY_SOCKET");
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {0};
        struct iovec iov = {.iov_base = (char *)(uintptr_t)text, .iov_len = len};
        struct msghdr m = {.msg_name = &address, .msg_iov = &iov, .msg_iovlen = 1};

        if (!path || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof(address.sun_path))
                return -ENOENT;
        memcpy(address.sun_path, path, strlen(path));
        if (path[0] == '@')
                address.sun_path[0] = '\0';
        m.msg_namelen = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
        if (fd >= 0) {
                m.msg_control = control;
                m.msg_controllen = sizeof(control);
                struct cmsghdr *c = CMSG_FIRSTHDR(&m);
                *c = (struct cmsghdr){.cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS, .cmsg_len = CMSG_LEN(sizeof(int))};
                memcpy(CMSG_DATA(c), &fd, sizeof(fd));
        }
        cleanup_fd int s = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        return s >= 0 && sendmsg(s, &m, MSG_NOSIGNAL) >= 0 ? 0 : -errno;
}

void service_notify(const char *fmt, ...) {
        char text[1024];
        va_list ap;

        va_start(ap, fmt);
        int n = vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        if (n >= 0)
                (void)notify(text, MIN_OF((size_t)n, sizeof(text) - 1), -1); /* a manager that does not listen is no reason to fail */
}

int daemon_keep_network(void) {
        static const char text[] = "FDSTORE=1\nFDNAME=" NETWORK_NAME;
        cleanup_fd int fd = open("/proc/1/ns/net", O_RDONLY | O_CLOEXEC);
        errint_t error = fd < 0 ? -errno : notify(text, sizeof(text) - 1, fd);

        if (error < 0)
                (void)fprintf(stderr, "coteried: cannot hand the system's network to a service manager: %s; this is for its unit files\n",
                              strerror(-error));
        return error < 0 ? 1 : 0;
}

/* sd_listen_fds(3). Whoever took what was handed over leaves nothing of it to processes of his own. */
int service_take_network(void) {
        const char *pid = getenv("LISTEN_PID"), *count = getenv("LISTEN_FDS"), *name = getenv("LISTEN_FDNAMES");
        int found = -1;

        if (!pid || strtol(pid, NULL, 10) != (long)getpid() || !count || !name)
                return -1;
        for (int i = 0, n = (int)strtol(count, NULL, 10); i < n && *name; i++) {
                size_t len = strcspn(name, ":");
                if (len == strlen(NETWORK_NAME) && memcmp(name, NETWORK_NAME, len) == 0 && fcntl(FDS_FIRST + i, F_SETFD, FD_CLOEXEC) == 0)
                        found = FDS_FIRST + i;
                name += len + (name[len] == ':');
        }
        (void)unsetenv("LISTEN_PID");
        if (found >= 0)
                service_notify("FDSTOREREMOVE=1\nFDNAME=" NETWORK_NAME); /* the next start brings its own */
        return found;
}

uint64_t service_watchdog_ms(void) {
        const char *usec = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");

        if (!usec || (pid && strtol(pid, NULL, 10) != (long)getpid()))
                return 0;
        return strtoull(usec, NULL, 10) / 1000u / 2u; /* twice per period, as sd_watchdog_enabled(3) advises */
}
