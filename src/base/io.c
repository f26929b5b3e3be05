/* io.c: see base/io.h. */
#include "base/io.h"

#include "base/disk_wait.h"

#include <glib.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

/* --- reading and writing; a NULL offset is the descriptor's own */

static errint_t write_loop(int fd, const char *p, size_t n, const uint64_t *offset) {
        for (size_t at = 0; at < n;) {
                ssize_t done = offset ? pwrite(fd, p + at, n - at, (off_t)(*offset + at))
                                      : write(fd, p + at, n - at);
                if (done > 0)
                        at += (size_t)done;
                else if (done == 0 || errno != EINTR)
                        return done == 0 ? -EIO : -errno;
        }
        return 0;
}

static errint_t read_loop(int fd, char *p, size_t n, const uint64_t *offset, size_t *ret_n) {
        size_t at = 0;

        for (ssize_t got = 1; at < n && got != 0;) {
                got = offset ? pread(fd, p + at, n - at, (off_t)(*offset + at))
                             : read(fd, p + at, n - at);
                if (got >= 0)
                        at += (size_t)got;
                else if (errno != EINTR)
                        return -errno;
        }
        if (ret_n)
                *ret_n = at;
        return ret_n || at == n ? 0 : -EBADMSG;
}

errint_t io_write_all(int fd, const void *p, size_t n) {
        return write_loop(fd, p, n, NULL);
}

errint_t io_pwrite_all(int fd, const void *p, size_t n, uint64_t offset) {
        return write_loop(fd, p, n, &offset);
}

errint_t io_read_all(int fd, void *p, size_t n, size_t *ret_n) {
        return read_loop(fd, p, n, NULL, ret_n);
}

errint_t io_pread_all(int fd, void *p, size_t n, uint64_t offset, size_t *ret_n) {
        return read_loop(fd, p, n, &offset, ret_n);
}

errint_t io_read_text(int dir, const char *path, char *buf, size_t size) {
        cleanup_fd int fd = openat(dir, path, O_RDONLY | O_NOCTTY | O_CLOEXEC);
        size_t n = 0;
        errint_t r = fd < 0 ? -errno : io_read_all(fd, buf, size - 1, &n);

        buf[n] = '\0';
        return r;
}

bool io_is_readable(int fd, int wait_ms) {
        return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) > 0;
}

errint_t io_read_fd(int fd, size_t max, char **ret, size_t *ret_len) {
        /* NOLINTBEGIN(clang-analyzer-unix.Malloc): the analyzer ignores cleanup_free. */
        cleanup_free char *data = NULL;
        struct stat st;
        size_t len = 0;

        PRE(max < SIZE_MAX / 2);
        if (fstat(fd, &st) < 0)
                return -errno;
        if (S_ISREG(st.st_mode) && (uint64_t)st.st_size > max)
                return -EFBIG;
        /* The size is a hint: pipes and /proc report none. One byte more shows the end. */
        for (size_t room = st.st_size > 0 ? (size_t)st.st_size : 4096; len <= max; room *= 2) {
                size_t size = MIN_OF(room, max) + 1;
                size_t got = 0;
                char *larger = data ? realloc(data, size) : try_malloc(size);
                if (!larger)
                        return -ENOMEM;
                data = larger;
                errint_t r = io_read_all(fd, data + len, size - len, &got);
                if (r < 0)
                        return r;
                len += got;
                if (len < size) {
                        data[len] = '\0';
                        *ret = steal_pointer(&data);
                        if (ret_len)
                                *ret_len = len;
                        return 0;
                }
        }
        return -EFBIG;
        /* NOLINTEND(clang-analyzer-unix.Malloc) */
}

errint_t io_read_file(int dir, const char *path, size_t max, char **ret, size_t *ret_len) {
        cleanup_fd int fd = openat(dir, path, O_RDONLY | O_NOCTTY | O_CLOEXEC);

        return fd < 0 ? -errno : io_read_fd(fd, max, ret, ret_len);
}

/* --- names */

/* How filesystems say that they lack a feature, or deny it to this caller. */
static bool is_refusal(int error) {
        return error == EINVAL || error == ENOSYS || error == EOPNOTSUPP || error == EPERM ||
               error == EACCES;
}

/* `unflushed` is the file's descriptor if it is not on disk yet, else -1. */
static errint_t rename_noreplace(int from_dir, const char *from, int to_dir, const char *to,
                                 int unflushed) {
        struct stat st;

        if (renameat2(from_dir, from, to_dir, to, RENAME_NOREPLACE) == 0)
                return 0;
        if (!is_refusal(errno))
                return -errno;
        if (linkat(from_dir, from, to_dir, to, 0) == 0)
                return unlinkat(from_dir, from, 0) < 0 ? -errno : 0;
        /* If this loses a race, at least it does not replace a flushed file by one that is not. */
        if (!is_refusal(errno) || (unflushed >= 0 && fsync(unflushed) < 0))
                return -errno;
        if (fstatat(to_dir, to, &st, AT_SYMLINK_NOFOLLOW) == 0)
                return -EEXIST;
        return errno != ENOENT || renameat(from_dir, from, to_dir, to) < 0 ? -errno : 0;
}

errint_t io_rename_noreplace(int from_dir, const char *from, int to_dir, const char *to) {
        return rename_noreplace(from_dir, from, to_dir, to, -1);
}

errint_t io_flush_parent(int dir, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        cleanup_fd int fd = openat(dir, parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        /* EINVAL: this filesystem has no flush for directories. */
        return fd < 0 || (fsync(fd) < 0 && errno != EINVAL) ? -errno : 0;
}

/* --- replacing a file */

static bool is_at(int fd, int dir, const char *name) {
        struct stat ours;
        struct stat there;

        return fstat(fd, &ours) == 0 && fstatat(dir, name, &there, AT_SYMLINK_NOFOLLOW) == 0 &&
               ours.st_ino == there.st_ino && ours.st_dev == there.st_dev;
}

/* On a filesystem without locks, only the check in io_file_commit keeps two writers apart. */
static bool lock(int fd, int dir, const char *name) {
        return (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) && is_at(fd, dir, name);
}

static errint_t remove_leftover(int dir, const char *name) {
        /* Nothing is written, but NFS locks only descriptors that could. */
        cleanup_fd int fd =
                openat(dir, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

        if (fd >= 0 && !lock(fd, dir, name))
                return -EBUSY;
        return unlinkat(dir, name, 0) < 0 && errno != ENOENT ? -errno : 0;
}

static errint_t create(struct io_file *f, struct io_options o) {
        const int flags = O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC;
        mode_t mode = o.like ? o.like->st_mode & ALLPERMS : o.mode;

        f->exclusive = o.exclusive;
        f->no_flush = o.no_flush;
        f->fd = openat(f->temporary_dir, f->temporary, flags, 0600);
        if (f->fd < 0 && errno == EEXIST) {
                errint_t r = remove_leftover(f->temporary_dir, f->temporary);
                if (r < 0)
                        return r;
                f->fd = openat(f->temporary_dir, f->temporary, flags, 0600);
        }
        if (f->fd < 0)
                return errno == EEXIST ? -EBUSY : -errno;
        f->open = true;
        if (f->owns_dir && !lock(f->fd, f->dir, f->temporary))
                return -EBUSY;
        if (o.like && fchown(f->fd, o.like->st_uid, o.like->st_gid) < 0) {
                if (!is_refusal(errno))
                        return -errno;
                mode &= ACCESSPERMS; /* set-user-ID was meant for that owner */
        }
        return (o.like || mode != 0) && fchmod(f->fd, mode) < 0 && !is_refusal(errno) ? -errno : 0;
}

errint_t io_file_begin(struct io_file *f, int dir, const char *path, struct io_options options) {
        g_autofree char *parent = g_path_get_dirname(path);
        const char *slash = strrchr(path, '/');
        const char *name = slash ? slash + 1 : path;

        if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
                return path[0] ? -EISDIR : -ENOENT;
        if (g_strlcpy(f->name, name, sizeof(f->name)) >= sizeof(f->name))
                return -ENAMETOOLONG;
        /* A long name is cut, but so that the result cannot be the name itself. */
        int kept = NAME_MAX - (int)strlen(IO_PARTIAL) - (strlen(name) == NAME_MAX);
        (void)snprintf(f->temporary, sizeof(f->temporary), "%.*s" IO_PARTIAL, kept, name);
        f->dir = f->temporary_dir = openat(dir, parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
        f->owns_dir = f->dir >= 0;
        return f->dir < 0 ? -errno : create(f, options);
}

errint_t io_file_begin_at(struct io_file *f, int temporary_dir, const char *temporary, int dir,
                          const char *name, struct io_options options) {
        f->temporary_dir = temporary_dir;
        f->dir = dir;
        if (g_strlcpy(f->name, name, sizeof(f->name)) >= sizeof(f->name) ||
            g_strlcpy(f->temporary, temporary, sizeof(f->temporary)) >= sizeof(f->temporary))
                return -ENAMETOOLONG;
        return create(f, options);
}

/* Whether another writer has taken over the temporary name. */
static bool is_displaced(const struct io_file *f) {
        return f->owns_dir && !is_at(f->fd, f->dir, f->temporary);
}

errint_t io_file_commit(struct io_file *f) {
        errint_t r = 0;

        PRE(f->open && !f->named);
        /* NFS reports a full disk only at a flush or a close. */
        if ((f->no_flush ? close(fcntl(f->fd, F_DUPFD_CLOEXEC, 0)) : fsync(f->fd)) < 0)
                return -errno;
        if (is_displaced(f))
                return -EBUSY;
        if (f->exclusive)
                r = rename_noreplace(f->temporary_dir, f->temporary, f->dir, f->name,
                                     f->no_flush ? f->fd : -1);
        else if (renameat(f->temporary_dir, f->temporary, f->dir, f->name) < 0)
                r = -errno;
        f->named = r == 0;
        if (r < 0 || f->no_flush)
                return r;
        r = io_flush_parent(f->dir, f->name);
        if (r == -EACCES) /* a directory that may be written but not read */
                r = syncfs(f->fd) < 0 ? -errno : 0;
        return r;
}

void io_file_done(struct io_file *f) {
        if (f->open && !f->named && !is_displaced(f))
                (void)unlinkat(f->temporary_dir, f->temporary, 0); /* else the next writer does */
        if (f->open)
                cleanup_fdp_(&f->fd);
        if (f->owns_dir)
                cleanup_fdp_(&f->dir);
        f->open = f->owns_dir = false;
}

errint_t io_replace(int dir, const char *path, const void *p, size_t n, struct io_options options) {
        DISK_WAIT();
        CLEANUP(io_file_done) struct io_file f = {0};
        errint_t r = io_file_begin(&f, dir, path, options);

        if (r == 0)
                r = io_write_all(f.fd, p, n);
        return r < 0 ? r : io_file_commit(&f);
}
