/* disk_readers.c: see disk_readers.h. */
#include "disk_readers.h"

#include "base/disk_wait.h"
#include "core/limits.h"
#include "disk_private.h"
#include "store/whole.h"

#include <endian.h>
#include <glib.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_STEP (1 * MIB)
/* SQLite's magic, its page size and formats, and the counter that keeps its cache valid. */
#define HEADER_BYTES 28u
#define BLOCK        4096u

char *disk_real_path(const char *path) {
        DISK_WAIT();
        return realpath(path, nullptr) ?: xstrdup(path);
}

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

static bool is_nameless(struct disk_file *f) {
        struct stat st;

        return fstat(disk_fd(f), &st) == 0 && st.st_nlink == 0;
}

void disk_invalidate(struct disk_file *f) {
        if (is_nameless(f)) /* a failure leaves an old tree */
                (void)disk_pwrite(f, (const uint8_t[HEADER_BYTES]){}, HEADER_BYTES, 0);
}

/* --- updating an old file */

static errint_t read_block(struct disk_file *f, uint64_t at, uint8_t ret[BLOCK]) {
        memset(ret, 0, BLOCK);
        return disk_pread(f, ret, BLOCK, at, &(size_t){});
}

/* Adds their offsets, except for that of the first block. */
static errint_t find_differences(struct disk_file *old, struct disk_file *present, uint64_t size,
                                 GArray *offsets) {
        uint8_t has[BLOCK], wanted[BLOCK];

        for (uint64_t at = BLOCK; at < size; at += BLOCK) {
                errint_t r = read_block(old, at, has) ?: read_block(present, at, wanted);
                if (r < 0)
                        return r;
                if (memcmp(has, wanted, BLOCK) != 0)
                        g_array_append_val(offsets, at);
        }
        return 0;
}

/* A connection trusts its cached pages and schema while these numbers are those that it has last
 * seen. The present file may happen to have them, so they go on from the old file's. */
static errint_t update_first_block(struct disk_file *old, struct disk_file *present) {
        enum { AT_CHANGE_COUNTER = 24, AT_SCHEMA_COOKIE = 40, AT_VALID_FOR = 92 };
        uint32_t has[BLOCK / sizeof(uint32_t)], wanted[ARRAY_LEN(has)];
        const size_t counter = AT_CHANGE_COUNTER / sizeof(*has);
        const size_t cookie = AT_SCHEMA_COOKIE / sizeof(*has);

        errint_t r =
                read_block(old, 0, (uint8_t *)has) ?: read_block(present, 0, (uint8_t *)wanted);
        if (r < 0)
                return r;
        wanted[counter] = htobe32(be32toh(has[counter]) + 1);
        wanted[cookie] = htobe32(be32toh(has[cookie]) + 1);
        wanted[AT_VALID_FOR / sizeof(*has)] = wanted[counter];
        return disk_pwrite(old, wanted, BLOCK, 0);
}

errint_t disk_update(struct disk_file *old, struct disk_file *present) {
        g_autoptr(GArray) offsets = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        uint8_t block[BLOCK];
        uint64_t size = 0;

        if (!is_nameless(old))
                return 0;
        errint_t r = present->ops->size(present, &size);
        if (r == 0)
                r = find_differences(old, present, size, offsets);
        if (r == 0 && disk_is_being_read(old))
                return -EBUSY;
        for (guint i = 0; r == 0 && i < offsets->len; i++) {
                const uint64_t at = g_array_index(offsets, uint64_t, i);
                r = read_block(present, at, block) ?: disk_pwrite(old, block, BLOCK, at);
        }
        if (r == 0)
                r = update_first_block(old, present);
        return r ?: old->ops->truncate(old, size);
}
