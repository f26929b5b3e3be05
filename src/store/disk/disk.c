/* disk.c: disk_system(): the kernel's files behind disk.h. Every call completes short transfers and hides EINTR and EAGAIN; nothing
 * else is retried, a failed flush least of all. Thread-safe as the kernel's calls are. */
#include "disk_private.h"
#include "store/whole.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/resolve.h"
#include "disk_mapped.h"
#include "disk_zfs.h"
#include <dirent.h>
#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct system_file {
        struct disk_file base;
        int fd;
        bool read_only, drop_cache;
        struct disk_mapped *mapped; /* may be NULL */
        size_t zfs_record_size;     /* of a log on ZFS, else 0 */
};

/* Most bytes the kernel takes in one call (MAX_RW_COUNT), rounded down so that O_DIRECT stays aligned. */
#define TRANSFER_MAX ((size_t)1 << 30)

#define WRITE_ATTEMPTS 3u

static int fd_of(struct disk_file *f) {
        return CONTAINER_OF(f, struct system_file, base)->fd;
}

int disk_fd(struct disk_file *f) {
        PRE(f->ops == disk_system()->ops);
        return fd_of(f);
}

void disk_swap_fds(struct disk_file *a, struct disk_file *b) {
        const int fd = disk_fd(a);
        CONTAINER_OF(a, struct system_file, base)->fd = disk_fd(b);
        CONTAINER_OF(b, struct system_file, base)->fd = fd;
}

static errint_t system_exists(struct disk *d, const char *path, bool *ret) {
        DISK_WAIT();
        (void)d;
        if (access(path, F_OK) == 0) {
                *ret = true;
                return 0;
        }
        if (errno != ENOENT)
                return -errno;
        *ret = false;
        return 0;
}

static errint_t system_unlink(struct disk *d, const char *path) {
        DISK_WAIT();
        (void)d;
        return unlink(path) < 0 ? -errno : 0;
}

static errint_t system_rename(struct disk *d, const char *from, const char *to) {
        DISK_WAIT();
        (void)d;
        return rename(from, to) < 0 ? -errno : 0;
}

static errint_t system_sync_dir(struct disk *d, const char *path_in_it) {
        DISK_WAIT();
        (void)d;
        g_autofree char *dir = g_path_get_dirname(path_in_it);
        cleanup_fd int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

static errint_t system_make_dir(struct disk *d, const char *path) {
        DISK_WAIT();
        g_autofree char *parent = g_path_get_dirname(path);
        struct stat st;
        errint_t r = mkdir(path, 0700) < 0 ? -errno : 0;
        if (r == -ENOENT && (r = system_make_dir(d, parent)) == 0)
                r = mkdir(path, 0700) < 0 ? -errno : 0;
        if (r == -EEXIST && lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
                r = 0;
        return r < 0 ? r : system_sync_dir(d, path);
}

static errint_t system_remove_dir(struct disk *d, const char *path) {
        DISK_WAIT();
        (void)d;
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;
        errint_t r = resolve_open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, &fd, why);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        DIR *dir = fdopendir(fd);
        if (!dir)
                return -errno;
        const int owned = steal_fd(&fd);
        for (const struct dirent *e; (e = readdir(dir));)
                (void)unlinkat(owned, e->d_name, 0); /* what stays makes the removal below fail */
        (void)closedir(dir);
        return rmdir(path) < 0 ? -errno : 0;
}

static errint_t system_info(struct disk *d, const char *path, struct disk_info *ret) {
        DISK_WAIT();
        (void)d;
        return disk_info_of(path, ret);
}

static void system_close(struct disk_file *f) {
        DISK_WAIT();
        struct system_file *sf = CONTAINER_OF(f, struct system_file, base);
        disk_mapped_free(sf->mapped);
        if (sf->drop_cache)
                (void)posix_fadvise(sf->fd, 0, 0, POSIX_FADV_DONTNEED); /* only a hint */
        (void)close(sf->fd); /* whatever had to be durable was flushed before, and its error seen there */
        free(sf);
}

static errint_t system_pread(struct disk_file *f, void *buf, size_t n, uint64_t offset, size_t *ret_n) {
        DISK_WAIT();
        int fd = fd_of(f);
        size_t done = 0;
        if (offset > INT64_MAX || n > INT64_MAX - offset)
                return -EINVAL;
        while (done < n) {
                size_t want = MIN_OF(n - done, TRANSFER_MAX);
                ssize_t got = pread(fd, (char *)buf + done, want, (off_t)(offset + done));
                if (got < 0 && errno == EINTR)
                        continue;
                if (got < 0)
                        return -errno;
                done += (size_t)got;
                /* A read that ends off a sector met the end of the file; with O_DIRECT the next offset would be refused. */
                if (got == 0 || ((size_t)got < want && (offset + done) % 512 != 0))
                        break;
        }
        *ret_n = done;
        return 0;
}

/* Drops `n` bytes from the front of a copied vector. */
static void iov_advance(struct iovec **iov, int *n_iov, size_t n) {
        while (*n_iov > 0 && n >= (*iov)->iov_len) {
                n -= (*iov)->iov_len;
                (*iov)++;
                (*n_iov)--;
        }
        if (n > 0) {
                (*iov)->iov_base = (char *)(*iov)->iov_base + n;
                (*iov)->iov_len -= n;
        }
}

/* A full btrfs can answer EAGAIN to a write that begins inside a block; the next attempt gives the real result. If none does, ENOSPC
 * makes the store wait and try again, where any other error would turn it read-only. */
static ssize_t write_some(int fd, const struct iovec *iov, int n_iov, uint64_t offset) {
        for (unsigned attempt = 0; attempt < WRITE_ATTEMPTS; attempt++) {
                ssize_t put = pwritev(fd, iov, n_iov, (off_t)offset);
                if (put >= 0 || errno != EAGAIN)
                        return put;
        }
        errno = ENOSPC;
        return -1;
}

static errint_t system_pwritev(struct disk_file *f, const struct iovec *iov, int n_iov, uint64_t offset) {
        DISK_WAIT();
        int fd = fd_of(f);
        if (n_iov < 0 || offset > INT64_MAX)
                return -EINVAL;
        struct iovec few[8];
        cleanup_free struct iovec *many = (size_t)n_iov > ARRAY_LEN(few) ? xmalloc((size_t)n_iov * sizeof *many) : NULL;
        struct iovec *rest = many ? many : few;
        if (n_iov > 0)
                memcpy(rest, iov, (size_t)n_iov * sizeof *rest);
        iov_advance(&rest, &n_iov, 0);
        while (n_iov > 0) {
                ssize_t put = write_some(fd, rest, MIN_OF(n_iov, IOV_MAX), offset);
                if (put < 0 && errno == EINTR)
                        continue;
                if (put < 0)
                        return -errno;
                if (put == 0)
                        return -EIO; /* a regular file never takes nothing; do not spin */
                offset += (uint64_t)put;
                iov_advance(&rest, &n_iov, (size_t)put);
        }
        return 0;
}

static bool system_write_log(struct disk_file *f, const void *p, size_t n, uint64_t offset, uint64_t unused_end) {
        DISK_WAIT();
        const struct system_file *sf = CONTAINER_OF(f, struct system_file, base);
        if (sf->zfs_record_size > 0)
                return disk_zfs_write(sf->fd, sf->zfs_record_size, p, n, offset, unused_end);
        return sf->mapped && disk_mapped_write(sf->mapped, p, n, offset, unused_end, env_now_ms());
}

static errint_t system_sync(struct disk_file *f, enum sync_method method) {
        DISK_WAIT();
        struct disk_mapped *mapped = CONTAINER_OF(f, struct system_file, base)->mapped;
        int fd = fd_of(f), r;
        if (mapped)
                disk_mapped_flushing(mapped, env_now_ms());
        switch (method) {
        case SYNC_FDATASYNC:
                r = fdatasync(fd);
                break;
        case SYNC_FSYNC:
                r = fsync(fd);
                break;
        case SYNC_SYNCFS:
                r = syncfs(fd);
                break;
        default:
                return -EINVAL; /* the descriptor's own flags do it, or nothing does */
        }
        return r < 0 ? -errno : 0; /* EINTR too: what was flushed by then is unknown */
}

static errint_t system_size(struct disk_file *f, uint64_t *ret) {
        struct stat st;
        if (fstat(fd_of(f), &st) < 0)
                return -errno;
        *ret = (uint64_t)st.st_size;
        return 0;
}

static errint_t system_allocate(struct disk_file *f, uint64_t offset, uint64_t n) {
        DISK_WAIT();
        uint64_t before = 0;
        if (n == 0)
                return 0;
        int r = system_size(f, &before);
        if (r < 0)
                return r;
        do
                r = fallocate(fd_of(f), 0, (off_t)offset, (off_t)n);
        while (r < 0 && errno == EINTR);
        /* If OpenZFS cannot lengthen the file, it returns the error as a positive number. The file
         * shows the new size until its next write, so a second call would seem to succeed. */
        if (r > 0) {
                (void)!ftruncate(fd_of(f), (off_t)before); /* takes effect even if it fails */
                return -r;
        }
        return r < 0 ? (errno == ENOSYS ? -EOPNOTSUPP : -errno) : 0;
}

static errint_t system_punch(struct disk_file *f, uint64_t offset, uint64_t n) {
        DISK_WAIT();
        if (n == 0)
                return 0;
        if (fallocate(fd_of(f), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)n) < 0)
                return errno == ENOSYS ? -EOPNOTSUPP : -errno;
        return 0;
}

static errint_t system_truncate(struct disk_file *f, uint64_t size) {
        DISK_WAIT();
        if (size > INT64_MAX)
                return -EFBIG;
        return ftruncate(fd_of(f), (off_t)size) < 0 ? -errno : 0;
}

static errint_t system_allocated(struct disk_file *f, uint64_t *ret) {
        struct stat st;
        if (fstat(fd_of(f), &st) < 0)
                return -errno;
        *ret = (uint64_t)st.st_blocks * S_BLKSIZE;
        return 0;
}

/* An open file description lock: it survives the closing of other descriptors of the file, conflicts within one process too, and keeps
 * a plain sqlite3 (POSIX locks on the same file) out. A read-only opener shares with others of its kind. */
/* The bytes that SQLite locks to announce a write, and to read. */
enum { RESERVED_BYTE = 0x40000001, SHARED_FIRST, SHARED_SIZE = 510 };
static bool admits_readers;

void disk_admit_readers(void) {
        admits_readers = true;
}

static errint_t lock_range(int fd, short type, off_t start, off_t len) {
        struct flock fl = {.l_type = type, .l_whence = SEEK_SET, .l_start = start, .l_len = len};
        if (fcntl(fd, F_OFD_SETLK, &fl) == 0)
                return 0;
        return errno == EAGAIN || errno == EACCES ? -EBUSY : -errno;
}

static errint_t system_lock(struct disk_file *f) {
        const struct system_file *sf = CONTAINER_OF(f, struct system_file, base);
        if (sf->read_only || !admits_readers)
                return lock_range(sf->fd, sf->read_only ? F_RDLCK : F_WRLCK, 0, 0);
        return lock_range(sf->fd, F_WRLCK, RESERVED_BYTE, 1) ?: lock_range(sf->fd, F_RDLCK, SHARED_FIRST, SHARED_SIZE);
}

static bool system_is_being_read(struct disk_file *f) {
        struct flock fl = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = SHARED_FIRST, .l_len = SHARED_SIZE};
        return admits_readers && fcntl(CONTAINER_OF(f, struct system_file, base)->fd, F_OFD_GETLK, &fl) == 0 && fl.l_type != F_UNLCK;
}

/* The kernel grants a write lease only to a file's sole opener. An open(2) between the two calls sends a signal, so that is one which
 * is ignored. */
static bool system_may_be_cached(struct disk_file *f) {
        const int fd = CONTAINER_OF(f, struct system_file, base)->fd;
        if (!admits_readers)
                return false;
        if (fcntl(fd, F_SETSIG, SIGURG) < 0 || fcntl(fd, F_SETLEASE, F_WRLCK) < 0)
                return true;
        (void)fcntl(fd, F_SETLEASE, F_UNLCK); /* it is ours */
        return false;
}

/* Where the filesystem has no leases, nothing can be known about openers. */
static bool system_bar_openers(struct disk_file *f, bool on) {
        if (!admits_readers)
                return true;
        (void)fcntl(fd_of(f), F_SETSIG, SIGURG); /* cannot fail */
        return fcntl(fd_of(f), F_SETLEASE, on ? F_WRLCK : F_UNLCK) == 0 || errno != EAGAIN;
}

/* Inode numbers alone are used again at once. */
static void system_touch(struct disk_file *f) {
        DISK_WAIT();
        (void)futimens(fd_of(f), NULL); /* fails only where writes fail too */
}

static uint64_t system_identity(struct disk_file *f) {
        DISK_WAIT();
        struct statx st;
        if (statx(CONTAINER_OF(f, struct system_file, base)->fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) < 0 ||
            !(st.stx_mask & STATX_BTIME))
                return 0;
        uint8_t facts[20];
        le_put(facts, st.stx_ino, 8);
        le_put(facts + 8, (uint64_t)st.stx_btime.tv_sec, 8);
        le_put(facts + 16, st.stx_btime.tv_nsec, 4);
        return hash128_of(facts, sizeof(facts)).lo | 1;
}

static const struct disk_ops system_ops;

static errint_t system_open(struct disk *d, const char *path, unsigned flags, struct disk_file **ret) {
        DISK_WAIT();
        (void)d;
        int how = O_CLOEXEC | O_NOCTTY | O_NONBLOCK | ((flags & DISK_READ_ONLY) ? O_RDONLY : O_RDWR);
        if (flags & DISK_CREATE)
                how |= O_CREAT | ((flags & DISK_EXCL) ? O_EXCL : 0);
        if (flags & DISK_DIRECT)
                how |= O_DIRECT;
        if (flags & DISK_DSYNC)
                how |= O_DSYNC;
        if (flags & DISK_SYNC)
                how |= O_SYNC;
        char why[RESOLVE_WHY];
        cleanup_fd int fd = -1;
        errint_t r = resolve_open(path, how, 0600, &fd, why);
        if (r < 0)
                return r;
        struct stat st;
        if (fstat(fd, &st) < 0)
                return -errno;
        if (!S_ISREG(st.st_mode)) /* O_NONBLOCK above: a fifo here must not hang the daemon */
                return S_ISDIR(st.st_mode) ? -EISDIR : -EINVAL;
        if (flags & DISK_NO_READAHEAD)
                (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); /* only a hint */
        if (flags & DISK_UNCACHED) {
                (void)fcntl(fd, F_SETFL, how | O_NOATIME);          /* refused for another user's file */
                (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* fails only for bad arguments */
        }
        struct system_file *sf = NEW(struct system_file);
        sf->drop_cache = flags & DISK_DROP_CACHE;
        sf->mapped = (flags & DISK_LOG) && disk_journals_times(path) ? disk_mapped_new(fd) : NULL;
        sf->zfs_record_size = (flags & DISK_LOG) ? disk_zfs_record_size(fd) : 0;
        sf->base.ops = &system_ops;
        sf->fd = steal_fd(&fd);
        sf->read_only = flags & DISK_READ_ONLY;
        *ret = &sf->base;
        return 0;
}

static const struct disk_ops system_ops = {
        .open = system_open,
        .unlink = system_unlink,
        .rename = system_rename,
        .exists = system_exists,
        .sync_dir = system_sync_dir,
        .make_dir = system_make_dir,
        .remove_dir = system_remove_dir,
        .info = system_info,
        .close = system_close,
        .pread = system_pread,
        .pwritev = system_pwritev,
        .sync = system_sync,
        .allocate = system_allocate,
        .punch = system_punch,
        .truncate = system_truncate,
        .size = system_size,
        .allocated = system_allocated,
        .lock = system_lock,
        .write_log = system_write_log,
        .identity = system_identity,
        .is_being_read = system_is_being_read,
        .may_be_cached = system_may_be_cached,
        .bar_openers = system_bar_openers,
        .touch = system_touch,
};

errint_t disk_allocate_extents(struct disk_file *f, uint64_t offset, uint64_t n, uint64_t extent_max) {
        uint64_t step = extent_max ? extent_max : n;
        errint_t r = 0;
        for (uint64_t at = 0; r == 0 && at < n; at += step)
                r = f->ops->allocate(f, offset + at, MIN_OF(step, n - at));
        return r;
}

struct disk *disk_system(void) {
        static struct disk disk = {.ops = &system_ops};
        return &disk;
}
