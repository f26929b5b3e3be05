/* set_aside.c: see store/set_aside.h. */
#include "store/set_aside.h"

#include "base/disk_wait.h"

#include <glib.h>
#include <time.h>
#include <unistd.h>

#define ATTEMPTS     "attempts"
#define ATTEMPTS_MAX 255

static int open_top(const char *db) {
        g_autofree char *path = g_strconcat(db, ASIDE_SUFFIX, NULL);

        return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

struct set_aside_attempts set_aside_attempts(const char *db) {
        g_autofree char *path = g_strconcat(db, ASIDE_SUFFIX "/" ATTEMPTS, NULL);
        const time_t now = time(NULL);
        struct stat st;

        if (lstat(path, &st) < 0 || now - SET_ASIDE_MEMORY_S >= st.st_mtime)
                return (struct set_aside_attempts){0};
        return (struct set_aside_attempts){.count = (unsigned)MIN_OF(st.st_size, ATTEMPTS_MAX),
                                           .age_s = (uint64_t)MAX_OF(now - st.st_mtime, 0)};
}

errint_t set_aside_count_attempt(const char *db) {
        const int flags = O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
        const unsigned before = set_aside_attempts(db).count;
        cleanup_fd int top = open_top(db);
        cleanup_fd int fd = top < 0 ? -1 : openat(top, ATTEMPTS, flags, 0600);

        if (fd < 0 || ftruncate(fd, before + 1) < 0 || futimens(fd, NULL) < 0)
                return -errno;
        return fsync(fd) < 0 || fsync(top) < 0 ? -errno : 0;
}

void set_aside_reset_attempts(const char *db) {
        DISK_WAIT();
        cleanup_fd int top = open_top(db);

        if (top >= 0)
                (void)unlinkat(top, ATTEMPTS, 0); /* else they go on counting */
}
