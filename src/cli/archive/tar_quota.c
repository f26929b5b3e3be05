/* tar_quota.c: see tar_quota.h. */
#include "tar_quota.h"

#include "core/limits.h"

#include <glib.h>
#include <string.h>
#include <sys/statvfs.h>

constexpr uint64_t INODE_BYTES_MIN = 256;    /* that df counts for an empty file */
constexpr uint64_t HEADER_BYTES = 4 * KIB;   /* of a member, on average at most */
constexpr uint64_t PADDING_BYTES = 65 * MIB; /* more than the zeros that are read behind the end */

errint_t tar_quota_of(int directory, struct tar_quota *ret) {
        struct statvfs fs;

        if (fstatvfs(directory, &fs) < 0)
                return -errno;
        /* The blocks are rounded down. */
        *ret = (struct tar_quota){.bytes_max = (fs.f_blocks + 1) * fs.f_frsize,
                                  .inodes_max = fs.f_files};
        return 0;
}

static bool fits(struct tar_quota *q) {
        q->is_exceeded |= q->bytes > q->bytes_max || q->inodes > q->inodes_max;
        return !q->is_exceeded;
}

bool tar_quota_add_member(struct tar_quota *q, const char *path, bool is_hard_link) {
        if (!q)
                return true;
        g_autofree char *name = g_path_get_basename(path);
        q->members++;
        q->bytes += strlen(name);
        if (!is_hard_link) {
                q->inodes++;
                q->bytes += INODE_BYTES_MIN;
        }
        return fits(q);
}

/* The tree keeps zeros as holes. */
bool tar_quota_add_data(struct tar_quota *q, const void *data, size_t n) {
        static const uint8_t zeros[4096];

        if (!q)
                return true;
        for (size_t at = 0; at < n; at += sizeof(zeros)) {
                const size_t part = MIN_OF(n - at, sizeof(zeros));
                if (memcmp((const uint8_t *)data + at, zeros, part) != 0)
                        q->bytes += part;
        }
        return fits(q);
}

bool tar_quota_allows_input(struct tar_quota *q, uint64_t bytes) {
        if (!q)
                return true;
        q->is_exceeded |= bytes > q->bytes_max + (q->members * HEADER_BYTES) + PADDING_BYTES;
        return !q->is_exceeded;
}
