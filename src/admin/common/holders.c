/* holders.c: see admin/holders.h. */
#include "admin/holders.h"

#include "base/env.h"
#include "base/log.h"
#include "base/mounts.h"
#include "base/proc.h"
#include "fs/refused.h"

#include <fcntl.h>
#include <glib.h>
#include <linux/capability.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#define AUTOBIND_DIGITS 5u /* see unix(7) */
#define DEPTH_MAX       64u
#define REVIEW_MS       2000

uint32_t holder_connection(int fd) {
        struct sockaddr_un peer = {0};
        socklen_t len = sizeof(peer);

        if (getpeername(fd, (struct sockaddr *)&peer, &len) < 0 || peer.sun_path[0] != '\0' ||
            len != sizeof(peer.sun_family) + 1 + AUTOBIND_DIGITS ||
            strspn(peer.sun_path + 1, "0123456789abcdef") != AUTOBIND_DIGITS)
                return FS_NO_CONNECTION;
        return (uint32_t)strtoul(peer.sun_path + 1, NULL, 16);
}

struct holders_search {
        uint64_t ino;
        uint32_t device;
        uint64_t sockets, pipes, anonymous; /* the kernel's own mounts, which no table lists */
};

/* Closes the descriptor. */
static uint64_t mount_of(int fd) {
        struct statx st = {0};

        (void)statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &st); /* else it is unknown */
        cleanup_fdp_(&fd);
        return st.stx_mnt_id;
}

/* The earlier mount is detached, or lives on as a bind mount with its own device number.
 * A descriptor that was inherited from another mount namespace is not in its process's table. */
static bool may_be_lock(const struct holders_search *s, pid_t pid, struct proc_descriptor d) {
        struct mount_entry m;
        struct statx st;

        if (s->ino >= FS_LEASE)
                return s->sockets == 0 || d.mount == s->sockets;
        if (d.ino != s->ino || d.mount == s->sockets || d.mount == s->pipes ||
            d.mount == s->anonymous)
                return false;
        if (proc_descriptor_stat(pid, d.number, &st) == 0 &&
            (!S_ISREG(st.stx_mode) || st.stx_dev_major != 0))
                return false;
        return (mounts_find_id_of(pid, d.mount, &m) < 0 && mounts_find_id(d.mount, &m) < 0) ||
               (mounts_is_tree(&m) && (major(m.device) << 20 | minor(m.device)) != s->device);
}

static bool may_have_lock(const struct holders_search *s, pid_t pid) {
        cleanup_free struct proc_descriptor *all = NULL;
        size_t n = 0;
        errint_t error = proc_descriptors(pid, &all, &n);

        for (size_t i = 0; i < n; i++)
                if (may_be_lock(s, pid, all[i]))
                        return true;
        return error < 0 && error != -ESRCH;
}

static bool descends_from(pid_t pid, pid_t ancestor) {
        for (unsigned depth = 0; pid > 1 && depth < DEPTH_MAX; depth++) {
                pid = proc_peek(pid).parent;
                if (pid == ancestor)
                        return true;
        }
        return false;
}

bool holder_has_closed(int32_t pid, uint64_t ino, uint32_t device) {
        cleanup_free pid_t *all = NULL;
        int ends[2] = {-1, -1};
        char name[16];
        size_t n = 0;

        if (ino >= FS_LEASE && (uint32_t)ino != FS_NO_CONNECTION) {
                (void)snprintf(name, sizeof(name), "@%05x", (uint32_t)ino);
                return proc_has_unix_socket(pid, name) == 0;
        }
        (void)!pipe2(ends, O_CLOEXEC); /* else a pipe may be taken for the lock */
        cleanup_fdp_(&ends[1]);
        const struct holders_search s = {
                .ino = ino,
                .device = device,
                .sockets = mount_of(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)),
                .pipes = mount_of(ends[0]),
                .anonymous = mount_of(eventfd(0, EFD_CLOEXEC))};
        if (may_have_lock(&s, pid) || proc_list(0, &all, &n) < 0)
                return false;
        for (size_t i = 0; i < n; i++) /* a child shares the lock if it has a copy */
                if (descends_from(all[i], pid) && may_have_lock(&s, all[i]))
                        return false;
        return true;
}

int holders_tick(struct fs *fs, uint64_t *due_ms) {
        if (env_now_ms() >= *due_ms) {
                if (!fs_review_fenced(fs))
                        return -1;
                *due_ms = env_now_ms() + REVIEW_MS;
        }
        return REVIEW_MS;
}

/* A user's mount serves only that user's processes. */
bool holders_parents_visible(void) {
        return geteuid() != 0 || proc_peek(1).thread_group == 1;
}

bool holders_descriptors_visible(void) {
        return geteuid() != 0 || (proc_peek(getpid()).capabilities >> CAP_SYS_PTRACE & 1) != 0;
}

void holders_log_visibility(void) {
        if (!holders_parents_visible())
                log_warning("/proc hides other processes (hidepid), so a lost lock does not fence "
                            "the children of its holder; give the daemon CAP_SYS_PTRACE");
        else if (!holders_descriptors_visible())
                log_notice("the daemon lacks CAP_SYS_PTRACE, so a process that holds a lock across "
                           "a stop may stay fenced until it exits");
}
