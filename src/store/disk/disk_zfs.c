/* disk_zfs.c: see disk_zfs.h. */
#include "disk_zfs.h"

#include "core/limits.h"
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#define ZFS_MAGIC 0x2FC12FC1
/* The default of zfs_immediate_write_sz: fewer zeros would go to the intent log uncompressed. */
#define CLEAR_MIN (32 * KIB)

size_t disk_zfs_record_size(int fd) {
        struct statfs fs;
        struct stat st;

        if (fstatfs(fd, &fs) < 0 || fs.f_type != ZFS_MAGIC || fstat(fd, &st) < 0)
                return 0;
        return (size_t)st.st_blksize;
}

bool disk_zfs_write(int fd, size_t record_size, const void *p, size_t n, uint64_t offset,
                    uint64_t unused_end) {
        static const uint8_t zeros[512]; /* a used page of the log rarely begins with so many */
        const uint64_t end = offset + n;
        const size_t rest = MIN_OF(record_size - 1 - ((end - 1) % record_size), unused_end - end);
        const size_t ahead = rest >= CLEAR_MIN ? sizeof(zeros) : 0;
        cleanup_free uint8_t *old = xmalloc(n + ahead);
        cleanup_free uint8_t *padded = NULL;
        const uint8_t *data = p;
        size_t from = 0, to = n;

        if (pread(fd, old, n + ahead, (off_t)offset) != (ssize_t)(n + ahead))
                return false;
        while (from < to && old[from] == data[from])
                from++;
        while (from < to && old[to - 1] == data[to - 1])
                to--;
        if (memcmp(old + n, zeros, ahead) != 0) {
                to = n + rest;
                padded = xcalloc(1, to);
                data = memcpy(padded, p, n);
        }
        return pwrite(fd, data + from, to - from, (off_t)(offset + from)) == (ssize_t)(to - from);
}
