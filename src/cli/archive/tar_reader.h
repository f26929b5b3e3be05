/* tar_reader.h (private to cli): reads the members of a tar archive, compressed or not.
 *
 * Names, link targets and xattrs come out exactly as the archive has them. Owners are resolved to
 * ids, and ACLs become xattrs. The reader owns all that it returns. One thread. */
#pragma once

#include "base/base.h"
#include "tar_quota.h"
#include <archive_entry.h>

struct tar_member { /* valid until the next one is read */
        struct archive_entry *entry;
        char problem[512]; /* "" if there is none */
        bool unusable;     /* because of the problem, it must not be extracted */
};
struct tar_block {
        const void *data;
        size_t len;
        int64_t offset;
};

/* The first three are as for tar_stream_new. Reading fails once the archive exceeds the quota. */
struct tar_reader *tar_reader_new(int fd, int copy, struct tar_quota *quota, bool numeric_owner);
void tar_reader_free(struct tar_reader *r);
DEFINE_FREEP(tar_reader_free, struct tar_reader)

/* Both return 1, 0 at the end, or -EBADMSG, after which nothing more can be read. */
int tar_reader_next(struct tar_reader *r, const struct tar_member **ret);
int tar_reader_data(struct tar_reader *r, struct tar_block *ret); /* skips holes */
const char *tar_reader_fault(const struct tar_reader *r);         /* the reason for -EBADMSG */
bool tar_reader_paused(const struct tar_reader *r);         /* an idle pipe was taken for the end */
errint_t tar_reader_copy_error(const struct tar_reader *r); /* as tar_stream_copy_error */

/* Returns "/" or "/a/b", below the directory that is extracted into. NULL if it contains "..". */
char *tar_normalise(const char *path);
