/* set_aside.c: see store/set_aside.h. */
#include "store/set_aside.h"

#include "base/failpoint.h"
#include "core/limits.h"

#include <dirent.h>
#include <glib.h>
#include <signal.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define NEW_SET    "new"
#define READY_SET  "ready"
#define LATEST_SET "latest"
#define OLDEST_SET "oldest"
#define ATTEMPTS   "attempts"

#define ATTEMPTS_MAX 255
#define SPARE_BYTES  MIB /* for the journal, and for what the cluster has written since */

/* The database comes last: as long as it is in ready/, the exchange is not complete. */
static const char *const exchanged[] = {JOURNAL_SUFFIX, OPLOG_SUFFIX, CONTENT_SUFFIX, ""};

static void kill_for_tests(void) {
        if (failpoint("heal.kill") < 0)
                (void)raise(SIGKILL);
}

static int open_dir(int parent, const char *name) {
        int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

static int make_dir(int parent, const char *name) {
        return mkdirat(parent, name, 0700) < 0 && errno != EEXIST ? -errno : open_dir(parent, name);
}

static int open_top(const char *db, bool create) {
        g_autofree char *path = g_strconcat(db, ASIDE_SUFFIX, NULL);
        return create ? make_dir(AT_FDCWD, path) : open_dir(AT_FDCWD, path);
}

static bool exists(int dir, const char *name) {
        return faccessat(dir, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static errint_t flush(int fd) {
        return fsync(fd) < 0 ? -errno : 0;
}

/* A set holds only files. */
static errint_t remove_set(int top, const char *name) {
        int fd = open_dir(top, name);

        if (fd < 0)
                return fd == -ENOENT ? 0 : fd;
        DIR *dir = fdopendir(fd);
        if (!dir) {
                (void)close(fd);
                return -ENOMEM;
        }
        for (const struct dirent *e; (e = readdir(dir));)
                (void)unlinkat(fd, e->d_name, 0); /* what stays makes the removal below fail */
        (void)closedir(dir);
        return unlinkat(top, name, AT_REMOVEDIR) < 0 ? -errno : 0;
}

/* --- before the commit */

struct set_aside_attempts set_aside_attempts(const char *db) {
        g_autofree char *path = g_strconcat(db, ASIDE_SUFFIX "/" ATTEMPTS, NULL);
        const time_t now = time(NULL);
        struct stat st;

        if (lstat(path, &st) < 0 || now - SET_ASIDE_MEMORY_S >= st.st_mtime)
                return (struct set_aside_attempts){0};
        return (struct set_aside_attempts){.count = (unsigned)MIN_OF(st.st_size, ATTEMPTS_MAX),
                                           .age_s = (uint64_t)MAX_OF(now - st.st_mtime, 0)};
}

static uint64_t allocated(const char *db, const char *suffix) {
        g_autofree char *path = g_strconcat(db, suffix, NULL);
        struct stat st;

        return stat(path, &st) < 0 ? 0 : (uint64_t)st.st_blocks * 512;
}

uint64_t set_aside_missing_space(const char *db, uint64_t log_size) {
        g_autofree char *dir = g_path_get_dirname(db);
        struct statvfs fs;

        if (statvfs(dir, &fs) < 0 || fs.f_blocks == 0)
                return 0;
        uint64_t needed =
                allocated(db, "") + allocated(db, CONTENT_SUFFIX) + log_size + SPARE_BYTES;
        uint64_t room = (uint64_t)fs.f_bavail * fs.f_frsize + allocated(db, BALLAST_SUFFIX);
        return needed - MIN_OF(needed, room);
}

static errint_t count_attempt(int top, unsigned before) {
        const int flags = O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
        cleanup_fd int fd = openat(top, ATTEMPTS, flags, 0600);

        if (fd < 0 || ftruncate(fd, before + 1) < 0 || futimens(fd, NULL) < 0)
                return -errno;
        return flush(fd);
}

/* The first set is the likeliest to hold something that no other node has. */
static errint_t retire_latest(int top) {
        if (exists(top, OLDEST_SET))
                return remove_set(top, LATEST_SET);
        return renameat(top, LATEST_SET, top, OLDEST_SET) < 0 && errno != ENOENT ? -errno : 0;
}

errint_t set_aside_begin(const char *db, char **ret_path) {
        g_autofree char *ballast = g_strconcat(db, BALLAST_SUFFIX, NULL);
        g_autofree char *name = g_path_get_basename(db);

        (void)unlink(ballast); /* it holds no data, and may be missing */
        cleanup_fd int top = open_top(db, true);
        errint_t r = top < 0 ? top : count_attempt(top, set_aside_attempts(db).count);
        if (r == 0)
                r = remove_set(top, NEW_SET);
        if (r == 0)
                r = remove_set(top, READY_SET);
        if (r == 0)
                r = retire_latest(top);
        if (r == 0 && mkdirat(top, NEW_SET, 0700) < 0)
                r = -errno;
        if (r == 0)
                r = flush(top);
        if (r == 0)
                r = io_flush_parent(AT_FDCWD, db);
        if (r < 0)
                return r;
        kill_for_tests();
        *ret_path = g_strconcat(db, ASIDE_SUFFIX "/" NEW_SET "/", name, NULL);
        return 0;
}

void set_aside_abort(const char *db) {
        cleanup_fd int top = open_top(db, false);

        if (top >= 0)
                (void)remove_set(top, NEW_SET); /* else the next attempt does */
}

errint_t set_aside_commit(const char *db) {
        cleanup_fd int top = open_top(db, false);

        if (top < 0)
                return top;
        kill_for_tests();
        return renameat(top, NEW_SET, top, READY_SET) < 0 ? -errno : flush(top);
}

/* --- after it */

struct exchange {
        int home, ready, latest; /* directories */
};

static errint_t move(int from, int to, const char *name) {
        kill_for_tests();
        if (renameat(from, name, to, name) < 0)
                return errno == ENOENT ? 0 : -errno;
        errint_t r = flush(to);
        return r < 0 ? r : flush(from);
}

/* Once a file has left ready/, the one in its place is the new one. */
static errint_t exchange_file(const struct exchange *x, const char *name) {
        if (!exists(x->ready, name))
                return 0;
        errint_t r = move(x->home, x->latest, name);
        return r < 0 ? r : move(x->ready, x->home, name);
}

static errint_t exchange_all(const char *db, int top, int ready) {
        g_autofree char *dir = g_path_get_dirname(db);
        g_autofree char *base = g_path_get_basename(db);

        if (!exists(ready, base))
                return 0;
        cleanup_fd int home = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (home < 0)
                return -errno;
        cleanup_fd int latest = make_dir(top, LATEST_SET);
        const struct exchange x = {.home = home, .ready = ready, .latest = latest};
        errint_t r = latest < 0 ? latest : flush(top);

        for (size_t i = 0; i < ARRAY_LEN(exchanged) && r == 0; i++) {
                g_autofree char *name = g_strconcat(base, exchanged[i], NULL);
                r = exchange_file(&x, name);
        }
        kill_for_tests();
        return r;
}

int set_aside_finish(const char *db) {
        cleanup_fd int top = open_top(db, false);
        cleanup_fd int ready = top < 0 ? top : open_dir(top, READY_SET);

        if (ready < 0)
                return ready == -EIO ? ready : 0; /* else there is none, or the opening fails too */
        errint_t r = exchange_all(db, top, ready);
        return r < 0 ? r : 1;
}

void set_aside_reset_attempts(const char *db) {
        cleanup_fd int top = open_top(db, false);

        if (top >= 0)
                (void)unlinkat(top, ATTEMPTS, 0); /* else they go on counting */
}

void set_aside_forget(const char *db) {
        cleanup_fd int top = open_top(db, false);

        if (top >= 0)
                (void)remove_set(top, READY_SET); /* else the next start reports it once more */
}
