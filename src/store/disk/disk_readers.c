/* disk_readers.c: see disk_readers.h. */
#include "disk_readers.h"

#include "base/disk_wait.h"
#include "core/limits.h"
#include "disk_private.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_STEP (1 * MIB)
/* SQLite's magic, its page size and formats, and the counter that keeps its cache valid. */
#define HEADER_BYTES 28u

static errint_t copy_rights(struct disk_file *from, struct disk_file *to) {
        DISK_WAIT();
        struct stat st;

        if (fstat(disk_fd(from), &st) < 0 || fchown(disk_fd(to), st.st_uid, st.st_gid) < 0 ||
            fchmod(disk_fd(to), st.st_mode & ALLPERMS) < 0)
                return -errno;
        return 0;
}

static errint_t copy_bytes(struct disk_file *from, struct disk_file *to) {
        cleanup_free uint8_t *buffer = xmalloc(COPY_STEP);
        size_t got = COPY_STEP;
        errint_t r = 0;

        for (uint64_t at = 0; r == 0 && got == COPY_STEP; at += got) {
                r = disk_pread(from, buffer, COPY_STEP, at, &got);
                if (r == 0 && got > 0)
                        r = disk_pwrite(to, buffer, got, at);
        }
        return r;
}

errint_t disk_copy(struct disk_file *f, const char *path, struct disk_file **ret) {
        struct disk *disk = disk_system();
        CLEANUP(disk_closep) struct disk_file *copy = nullptr;

        (void)disk->ops->unlink(disk, path); /* if a crash has left one */
        errint_t r = disk_open(disk, path, DISK_CREATE | DISK_EXCL, &copy);
        if (r == 0)
                r = copy_rights(f, copy);
        if (r == 0)
                r = copy_bytes(f, copy);
        if (r == 0)
                r = disk_sync(copy, SYNC_FSYNC);
        if (r == 0)
                r = copy->ops->lock(copy);
        if (r < 0)
                return r;
        disk_bar_openers(copy, true);
        *ret = steal_pointer(&copy);
        return 0;
}

errint_t disk_switch(struct disk_file *f, const char *path, struct disk_file *copy,
                     const char *copy_path) {
        DISK_WAIT();
        struct stat ours, named;

        if (fstat(disk_fd(f), &ours) < 0 || lstat(path, &named) < 0)
                return -errno;
        if (ours.st_dev != named.st_dev || ours.st_ino != named.st_ino)
                return -ESTALE;
        if (rename(copy_path, path) < 0)
                return -errno;
        disk_swap_fds(f, copy);
        return 0;
}

void disk_invalidate(struct disk_file *f) {
        struct stat st;

        if (fstat(disk_fd(f), &st) == 0 && st.st_nlink == 0) /* a failure leaves an old tree */
                (void)disk_pwrite(f, (const uint8_t[HEADER_BYTES]){}, HEADER_BYTES, 0);
}
