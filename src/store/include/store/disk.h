/* disk.h: the one door through which log, content file and SQLite reach a disk. disk_system() is the real one; tests put a simulated disk
 * here that records, drops, reorders, tears and fails. Paths are whole paths. All functions return 0 or -errno; short transfers are
 * completed or turned into -EIO / -ENOSPC inside. Thread-safe per file as the kernel's calls are. */
#pragma once

#include "base/base.h"
#include <sys/uio.h>

enum sync_method { /* how a log write is made durable; `coterie probe-sync` (probe.h) measures them */
        SYNC_FDATASYNC = 0,
        SYNC_FSYNC = 1,
        SYNC_OPEN_DATASYNC = 2, /* O_DSYNC on the descriptor: the write itself is the flush */
        SYNC_OPEN_SYNC = 3,
        SYNC_SYNCFS = 4
};
enum {
        DISK_CREATE = 1,
        DISK_EXCL = 2,
        DISK_READ_ONLY = 4,
        DISK_DIRECT = 8, /* -EINVAL where the filesystem refuses O_DIRECT */
        DISK_DSYNC = 16,
        DISK_SYNC = 32,
        /* Hints for a file that is rewritten page by page. Readahead and large writes leave large folios in the page cache, and ext4
         * walks all buffers of a folio at each write to it. */
        DISK_NO_READAHEAD = 128,
        DISK_DROP_CACHE = 256, /* at close */
        DISK_LOG = 1024,       /* disk_write_log may write in a way that suits the filesystem */
        DISK_UNCACHED = 512 /* for verifying: opening drops the clean pages of the cache, and reads leave the access time alone */
};
struct disk_info {
        uint64_t fs_free, fs_size; /* bytes; free: that this process may still use, with its privileges */
        uint32_t logical_sector, physical_sector; /* 512 and 4096 where they cannot be found */
        char fs_type[16];          /* "ext4" */
        bool block_device_found;
        uint64_t extent_max; /* not 0: an extent is freed only as a whole (btrfs), so files should have none larger than this */
};

struct disk;
struct disk_file;
struct disk_ops {
        errint_t (*open)(struct disk *d, const char *path, unsigned flags, struct disk_file **ret); /* mode 0600 */
        errint_t (*unlink)(struct disk *d, const char *path);                                        /* -ENOENT */
        errint_t (*rename)(struct disk *d, const char *from, const char *to);
        errint_t (*exists)(struct disk *d, const char *path, bool *ret);
        errint_t (*sync_dir)(struct disk *d, const char *path_in_it); /* fsync of the directory that holds the path */
        errint_t (*make_dir)(struct disk *d, const char *path);   /* and those above it, durably; it may exist */
        errint_t (*remove_dir)(struct disk *d, const char *path); /* with the files in it; it may be missing */
        errint_t (*info)(struct disk *d, const char *path, struct disk_info *ret);
        void (*close)(struct disk_file *f);
        errint_t (*pread)(struct disk_file *f, void *buf, size_t n, uint64_t offset, size_t *ret_n); /* short only at the end of the file */
        errint_t (*pwritev)(struct disk_file *f, const struct iovec *iov, int n_iov, uint64_t offset); /* all or an error; some of it may be written after an error */
        errint_t (*sync)(struct disk_file *f, enum sync_method method);      /* FDATASYNC, FSYNC, SYNCFS */
        errint_t (*allocate)(struct disk_file *f, uint64_t offset, uint64_t n); /* fallocate(2) mode 0; -EOPNOTSUPP */
        errint_t (*punch)(struct disk_file *f, uint64_t offset, uint64_t n);    /* FALLOC_FL_PUNCH_HOLE; -EOPNOTSUPP */
        errint_t (*truncate)(struct disk_file *f, uint64_t size);
        errint_t (*size)(struct disk_file *f, uint64_t *ret);
        errint_t (*allocated)(struct disk_file *f, uint64_t *ret); /* bytes that the file occupies on disk */
        errint_t (*lock)(struct disk_file *f); /* exclusive, whole file, not waiting; -EBUSY: another process has it; held until close */
        bool (*write_log)(struct disk_file *f, const void *p, size_t n, uint64_t offset, uint64_t unused_end); /* may be NULL */
        /* These may be NULL too; use the functions of the same names below. */
        uint64_t (*identity)(struct disk_file *f);
        bool (*is_being_read)(struct disk_file *f);
        bool (*may_be_cached)(struct disk_file *f);
        bool (*bar_openers)(struct disk_file *f, bool on);
        void (*touch)(struct disk_file *f);
};
/* Implementations embed these as their first member. */
struct disk {
        const struct disk_ops *ops;
};
struct disk_file {
        const struct disk_ops *ops;
};
struct disk *disk_system(void);

/* Does a new mtime cost a commit of the journal here? It does on ext4 without lazytime. `path` or its directory must exist. */
bool disk_journals_times(const char *path);
#define LAZYTIME_FINDING "without lazytime, ext4 journals the log's modification time: by default, an isolated small write costs 16 KiB instead of 4 KiB"
#define LAZYTIME_REMEDY  "add lazytime to that filesystem's options in /etc/fstab, and remount it"

/* allocate, with one call and so one extent for each `extent_max` bytes; 0: with a single call. */
errint_t disk_allocate_extents(struct disk_file *f, uint64_t offset, uint64_t n, uint64_t extent_max);

static inline bool disk_is_full(errint_t r) { return r == -ENOSPC || r == -EDQUOT; }
static inline errint_t disk_open(struct disk *d, const char *path, unsigned flags, struct disk_file **ret) { return d->ops->open(d, path, flags, ret); }
static inline void disk_close(struct disk_file *f) {
        if (f)
                f->ops->close(f);
}
DEFINE_FREEP(disk_close, struct disk_file)
static inline errint_t disk_pread(struct disk_file *f, void *buf, size_t n, uint64_t off, size_t *ret) { return f->ops->pread(f, buf, n, off, ret); }
static inline errint_t disk_pwritev(struct disk_file *f, const struct iovec *iov, int n, uint64_t off) { return f->ops->pwritev(f, iov, n, off); }
static inline errint_t disk_pwrite(struct disk_file *f, const void *p, size_t n, uint64_t off) {
        return f->ops->pwritev(f, &(struct iovec){.iov_base = (void *)(uintptr_t)p, .iov_len = n}, 1, off);
}
/* For a log that grows towards `unused_end`: the pages up to there hold nothing yet. */
static inline errint_t disk_write_log(struct disk_file *f, const void *p, size_t n, uint64_t off, uint64_t unused_end) {
        return f->ops->write_log && f->ops->write_log(f, p, n, off, unused_end) ? 0 : disk_pwrite(f, p, n, off);
}
/* Stays the same for the life of a file, and differs for any copy of it. 0: unknown. */
static inline uint64_t disk_identity(struct disk_file *f) { return f->ops->identity ? f->ops->identity(f) : 0; }
/* Of a locked database that admits readers (store/whole.h): one of them is in a transaction; one may have it open. */
static inline bool disk_is_being_read(struct disk_file *f) { return f->ops->is_being_read && f->ops->is_being_read(f); }
static inline bool disk_may_be_cached(struct disk_file *f) { return f->ops->may_be_cached && f->ops->may_be_cached(f); }
/* While on, open(2) of such a database waits, or with O_NONBLOCK fails. False: somebody has it open already. */
static inline bool disk_bar_openers(struct disk_file *f, bool on) { return !f->ops->bar_openers || f->ops->bar_openers(f, on); }
static inline void disk_touch(struct disk_file *f) { /* sets the mtime, if it can */
        if (f->ops->touch)
                f->ops->touch(f);
}
static inline errint_t disk_sync(struct disk_file *f, enum sync_method m) { return f->ops->sync(f, m); }
/* For data that the caller writes and flushes again before relying on it: a full disk is no error yet. */
static inline errint_t disk_sync_if_room(struct disk_file *f) {
        errint_t r = disk_sync(f, SYNC_FDATASYNC);
        return disk_is_full(r) ? 0 : r;
}
