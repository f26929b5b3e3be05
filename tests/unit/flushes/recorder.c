/* recorder.c: see recorder.h. */
#include "recorder.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <string.h>
#include <sys/uio.h>

struct recorder recorder;
static char calls[4000];

const char *recorder_take(void) {
        static char taken[sizeof(calls)];

        memcpy(taken, calls, sizeof(calls));
        calls[0] = '\0';
        return taken;
}

static void record(const char *call, const char *path) {
        g_autofree char *entry = g_strconcat(call, " ", path, NULL);

        if (strcmp(call, "write") == 0 && g_str_has_suffix(calls, entry))
                return;
        if (calls[0])
                (void)g_strlcat(calls, ", ", sizeof(calls));
        (void)g_strlcat(calls, entry, sizeof(calls)); /* a cut text matches no expectation */
}

static void record_fd(const char *call, int fd) {
        g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", fd);
        g_autofree char *path = g_file_read_link(link, NULL);
        g_autofree char *top = g_get_current_dir();

        if (!path || !g_str_has_prefix(path, top))
                return;
        const char *below = path + strlen(top);
        record(call, below[0] ? below + 1 : ".");
}

static int flush(const char *call, int fd) {
        record_fd(call, fd);
        if (recorder.failing_flush == 0)
                return 0;
        if (--recorder.failing_flush > 0)
                return 0;
        errno = EIO;
        return -1;
}

static int before_write(int fd) {
        const int flags = fcntl(fd, F_GETFL) & O_SYNC;

        if (flags != 0)
                return flush(flags == O_SYNC ? "O_SYNC" : "O_DSYNC", fd);
        if (recorder.plain_writes)
                record_fd("write", fd);
        return 0;
}

static int renamed(int result, const char *to) {
        if (result == 0)
                record("rename", to);
        return result;
}

static int refusal(void) {
        if (!recorder.few_features)
                return 0;
        errno = EOPNOTSUPP;
        return -1;
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
#define WRAP(type, name, parameters, result)                                                       \
        type __real_##name parameters;                                                             \
        type __wrap_##name parameters;                                                             \
        type __wrap_##name parameters {                                                            \
                return result;                                                                     \
        }

WRAP(int, fsync, (int fd), flush("fsync", fd))
WRAP(int, fdatasync, (int fd), flush("fdatasync", fd))
WRAP(int, syncfs, (int fd), flush("syncfs", fd))
WRAP(ssize_t, write, (int fd, const void *p, size_t n), before_write(fd) ?: __real_write(fd, p, n))
WRAP(ssize_t, pwrite64, (int fd, const void *p, size_t n, off_t at),
     before_write(fd) ?: __real_pwrite64(fd, p, n, at))
WRAP(ssize_t, pwritev64, (int fd, const struct iovec *v, int n, off_t at),
     before_write(fd) ?: __real_pwritev64(fd, v, n, at))
WRAP(int, rename, (const char *from, const char *to), renamed(__real_rename(from, to), to))
WRAP(int, renameat, (int a, const char *from, int b, const char *to),
     renamed(__real_renameat(a, from, b, to), to))
WRAP(int, renameat2, (int a, const char *from, int b, const char *to, unsigned flags),
     refusal() ?: renamed(__real_renameat2(a, from, b, to, flags), to))
WRAP(int, linkat, (int a, const char *from, int b, const char *to, int flags),
     refusal() ?: __real_linkat(a, from, b, to, flags))
WRAP(int, fchown, (int fd, uid_t uid, gid_t gid), refusal() ?: __real_fchown(fd, uid, gid))
WRAP(int, fallocate64, (int fd, int mode, off_t at, off_t n),
     refusal() ?: __real_fallocate64(fd, mode, at, n))
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
