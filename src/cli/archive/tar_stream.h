/* tar_stream.h (private to cli): the bytes of an archive, decompressed and checked against the
 * checksums of gzip, zstd, xz or bzip2. One thread. */
#pragma once

#include "tar_quota.h"
#include <sys/types.h>

#define TAR_FAULT_SIZE   256
#define TAR_STREAM_FORMS "plain or compressed with gzip, xz, zstd or bzip2"

/* Unless `copy` is -1, all that is read is also written to it, as long as the quota allows that.
 * The quota may be NULL. The caller keeps all three. */
struct tar_stream *tar_stream_new(int fd, int copy, struct tar_quota *quota);
void tar_stream_free(struct tar_stream *s);
DEFINE_FREEP(tar_stream_free, struct tar_stream)

/* Returns the length of the next block, which is valid until the next call; 0 at the end; or
 * -EBADMSG, after which nothing more can be read. */
ssize_t tar_stream_read(struct tar_stream *s, const void **ret);
/* Whether an uncompressed pipe stays open and silent for that long. */
bool tar_stream_is_idle(const struct tar_stream *s, int wait_ms);
/* Reads a compressed stream to its end, where the checksum is. 0 or -EBADMSG. */
errint_t tar_stream_finish(struct tar_stream *s);
const char *tar_stream_fault(const struct tar_stream *s); /* the reason for -EBADMSG */

/* Why the copy is incomplete; else 0. -EFBIG: it would exceed the quota, or take half of the
 * machine's memory. */
errint_t tar_stream_copy_error(const struct tar_stream *s);

/* Checks a regular file in advance, and seeks back. -EBADMSG with a reason if it is damaged. A pipe
 * passes, and so does a file that is only cut short: what can be read of it is sound. */
errint_t tar_stream_verify(int fd, char ret_fault[TAR_FAULT_SIZE]);
