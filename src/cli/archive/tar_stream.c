/* tar_stream.c: see tar_stream.h. libarchive decompresses, except for two formats, which are
 * decompressed before it sees them. It ignores gzip's checksum, and it refuses a zstd window of
 * more than 128 MiB, as `zstd --long=30` makes. */
#include "tar_stream.h"

#include "base/codec.h"
#include "base/io.h"
#include "common/progress.h"
#include "tar.h"
#include <archive.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define BLOCK_BYTES      ((size_t)256 << 10)
#define MAGIC_BYTES      4u
#define GZIP_WINDOW_BITS (MAX_WBITS + 16) /* zlib's way to ask for gzip's header and trailer */

static const uint8_t GZIP_MAGIC[] = {0x1f, 0x8b, 0x08};

struct tar_stream {
        int fd, copy;
        struct tar_quota *quota;
        errint_t copy_error;
        struct archive *archive;
        z_stream z;      /* next_in and avail_in are the unused input, in any format */
        ZSTD_DCtx *zstd; /* NULL for other formats */
        bool gzip;
        bool between_members; /* a gzip file may have several, and a zstd file several frames */
        bool input_ended;
        uint64_t bytes_read;
        char fault[TAR_FAULT_SIZE];
        uint8_t input[BLOCK_BYTES], inflated[BLOCK_BYTES];
};

/* Keeps the first reason: later ones follow from it. */
static errint_t fail(struct tar_stream *s, const char *prefix, const char *why) {
        if (!s->fault[0])
                (void)snprintf(s->fault, sizeof(s->fault), "%s%s", prefix, why);
        return -EBADMSG;
}

static errint_t fail_in_libarchive(struct tar_stream *s) {
        char why[200];

        tar_fault(s->archive, "it cannot be decompressed", why, sizeof(why));
        return fail(s, s->input_ended ? "" : "it is damaged: ", why);
}

static errint_t copy_input(const struct tar_stream *s, size_t n) {
        const uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)getpagesize();

        if (s->bytes_read + n > memory / 2 || !tar_quota_allows_input(s->quota, s->bytes_read + n))
                return -EFBIG;
        return io_write_all(s->copy, s->input + s->z.avail_in, n);
}

errint_t tar_stream_copy_error(const struct tar_stream *s) {
        return s->copy_error;
}

/* Reads until there are at least n unused bytes, or the input ends. */
static errint_t fill(struct tar_stream *s, size_t n) {
        while (s->z.avail_in < n && !s->input_ended) {
                s->z.next_in = memmove(s->input, s->z.next_in, s->z.avail_in);
                ssize_t got = read(s->fd, s->input + s->z.avail_in, BLOCK_BYTES - s->z.avail_in);
                if (got < 0 && errno == EINTR)
                        continue;
                if (got < 0)
                        return fail(s, "it cannot be read: ", strerror(errno));
                if (s->copy >= 0 && (s->copy_error = copy_input(s, (size_t)got)) < 0)
                        return fail(s, "it cannot be copied: ", strerror(-s->copy_error));
                s->input_ended = got == 0;
                s->z.avail_in += (uInt)got;
                s->bytes_read += (uint64_t)got;
                progress_done(s->bytes_read);
        }
        return 0;
}

static bool at_gzip_member(const struct tar_stream *s) {
        return s->z.avail_in >= sizeof(GZIP_MAGIC) &&
               memcmp(s->z.next_in, GZIP_MAGIC, sizeof(GZIP_MAGIC)) == 0;
}

static ssize_t inflate_block(struct tar_stream *s) {
        s->z.next_out = s->inflated;
        s->z.avail_out = BLOCK_BYTES;
        while (s->z.avail_out == BLOCK_BYTES) {
                if (fill(s, s->between_members ? sizeof(GZIP_MAGIC) : 1) < 0)
                        return -EBADMSG;
                if (s->between_members && !at_gzip_member(s))
                        return 0; /* what follows the last member is padding */
                if (s->between_members)
                        (void)inflateReset(&s->z); /* fails only before inflateInit2 */
                int code = inflate(&s->z, Z_NO_FLUSH);
                s->between_members = code == Z_STREAM_END;
                if (code == Z_BUF_ERROR)
                        return fail(s, "", "truncated gzip input");
                if (code != Z_OK && code != Z_STREAM_END)
                        return fail(s, "it is damaged: ", s->z.msg ? s->z.msg : zError(code));
        }
        return (ssize_t)(BLOCK_BYTES - s->z.avail_out);
}

/* pzstd begins with a skippable frame. */
static bool at_zstd_frame(const struct tar_stream *s) {
        struct dec d;

        dec_init(&d, s->z.next_in, s->z.avail_in);
        const uint32_t magic = dec_u32(&d);
        return magic == ZSTD_MAGICNUMBER ||
               (magic & ZSTD_MAGIC_SKIPPABLE_MASK) == ZSTD_MAGIC_SKIPPABLE_START;
}

/* Allows the largest window that zstd(1) makes. Only as much of it is touched as has been read. */
static ZSTD_DCtx *zstd_new(void) {
        ZSTD_DCtx *zstd = ZSTD_createDCtx();

        POST(zstd);
        (void)ZSTD_DCtx_setParameter(zstd, ZSTD_d_windowLogMax,
                                     ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
        return zstd;
}

static ssize_t unzstd_block(struct tar_stream *s) {
        ZSTD_outBuffer out = {.dst = s->inflated, .size = BLOCK_BYTES};

        for (;;) {
                ZSTD_inBuffer in = {.src = s->z.next_in, .size = s->z.avail_in};
                const size_t code = ZSTD_decompressStream(s->zstd, &out, &in);
                if (ZSTD_getErrorCode(code) == ZSTD_error_memory_allocation)
                        return fail(s, "there is not enough memory for its zstd window; ",
                                    "decompress it on a larger machine with `zstd -d --long=31`");
                if (ZSTD_isError(code))
                        return fail(s, "it is damaged: ", ZSTD_getErrorName(code));
                s->z.next_in += in.pos;
                s->z.avail_in -= (uInt)in.pos;
                if (in.pos > 0 || out.pos > 0)
                        s->between_members = code == 0;
                if (out.pos > 0)
                        return (ssize_t)out.pos;
                if (fill(s, 1) < 0)
                        return -EBADMSG;
                if (s->z.avail_in == 0)
                        return s->between_members ? 0 : fail(s, "", "truncated zstd input");
        }
}

static la_ssize_t feed(struct archive *archive, void *ctx, const void **ret) {
        struct tar_stream *s = ctx;

        (void)archive;
        *ret = s->inflated;
        if (s->gzip)
                return inflate_block(s);
        if (s->zstd)
                return unzstd_block(s);
        if (fill(s, 1) < 0)
                return -EBADMSG;
        la_ssize_t len = s->z.avail_in;
        *ret = s->z.next_in;
        s->z.avail_in = 0;
        return len;
}

struct tar_stream *tar_stream_new(int fd, int copy, struct tar_quota *quota) {
        struct tar_stream *s = NEW(struct tar_stream);
        struct archive_entry *whole;

        s->fd = fd;
        s->copy = copy;
        s->quota = quota;
        s->z.next_in = s->input;
        s->archive = archive_read_new();
        int code = inflateInit2(&s->z, GZIP_WINDOW_BITS);
        POST(s->archive && code == Z_OK);
        /* Only filters that start no other program. A missing one shows as an unknown format. */
        (void)archive_read_support_filter_gzip(s->archive); /* inside another format */
        (void)archive_read_support_filter_zstd(s->archive); /* likewise */
        (void)archive_read_support_filter_xz(s->archive);
        (void)archive_read_support_filter_bzip2(s->archive);
        (void)archive_read_support_format_raw(s->archive);
        /* The first tar_stream_read returns these errors. */
        if (fill(s, MAGIC_BYTES) < 0)
                return s;
        s->gzip = at_gzip_member(s);
        if (at_zstd_frame(s))
                s->zstd = zstd_new();
        if (archive_read_open(s->archive, s, NULL, feed, NULL) != ARCHIVE_OK ||
            archive_read_next_header(s->archive, &whole) != ARCHIVE_OK)
                (void)fail_in_libarchive(s);
        return s;
}

void tar_stream_free(struct tar_stream *s) {
        if (!s)
                return;
        (void)archive_read_free(s->archive); /* nothing was written */
        (void)inflateEnd(&s->z);
        (void)ZSTD_freeDCtx(s->zstd); /* NULL is fine */
        free(s);
}

const char *tar_stream_fault(const struct tar_stream *s) {
        return s->fault;
}

ssize_t tar_stream_read(struct tar_stream *s, const void **ret) {
        la_int64_t offset;
        size_t len = 0;

        if (s->fault[0])
                return -EBADMSG;
        int code = archive_read_data_block(s->archive, ret, &len, &offset);
        if (code == ARCHIVE_EOF)
                return 0;
        return code == ARCHIVE_OK ? (ssize_t)len : fail_in_libarchive(s);
}

static bool is_compressed(const struct tar_stream *s) {
        return s->gzip || s->zstd || archive_filter_count(s->archive) > 1;
}

bool tar_stream_is_idle(const struct tar_stream *s, int wait_ms) {
        struct pollfd input = {.fd = s->fd, .events = POLLIN};

        return !is_compressed(s) && TEMP_FAILURE_RETRY(poll(&input, 1, wait_ms)) == 0;
}

errint_t tar_stream_finish(struct tar_stream *s) {
        const void *block;
        ssize_t len = is_compressed(s);

        while (len > 0)
                len = tar_stream_read(s, &block);
        return s->fault[0] ? -EBADMSG : 0;
}

errint_t tar_stream_verify(int fd, char ret_fault[TAR_FAULT_SIZE]) {
        off_t start = lseek(fd, 0, SEEK_CUR);
        struct stat st;

        if (start < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
                return 0;
        CLEANUP(tar_stream_freep) struct tar_stream *s = tar_stream_new(fd, -1, nullptr);
        errint_t r = tar_stream_finish(s) < 0 && !s->input_ended ? -EBADMSG : 0;
        if (lseek(fd, start, SEEK_SET) < 0)
                r = fail(s, "it cannot be read: ", strerror(errno));
        if (r < 0)
                memcpy(ret_fault, s->fault, TAR_FAULT_SIZE);
        return r;
}
