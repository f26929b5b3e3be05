/* stream_reader.c: see repo/stream.h. A damaged or missing block costs only the records that touch
 * it. A block that was cut short still gives the records that it holds in full. */
#include "stream_format.h"

#include <poll.h>
#include <unistd.h>

#define WAIT_MS    100
#define SEARCH_MAX (64 * MIB) /* for the first block */
/* Unreadable blocks in a row after which the device is taken to have failed. */
#define UNREADABLE_MAX 256u

struct stream_reader {
        int fd;
        bool (*interrupted)(void);
        uint8_t *block;    /* the current one, and what was read beyond it */
        size_t have, next; /* bytes in it; where the next block should begin */
        size_t at, end;    /* what is left of it */
        bool started;      /* a sound block has been seen, of the stream `id` */
        uint64_t id, next_number;
        bool lost;           /* the next record must be found through a block's header */
        unsigned unreadable; /* blocks since the last successful read */
        struct enc record;
        struct stream_counts counts;
};

struct stream_reader *stream_reader_new(int fd, bool (*interrupted)(void)) {
        struct stream_reader *r = NEW(struct stream_reader);
        r->fd = fd;
        r->interrupted = interrupted;
        r->block = xmalloc(3 * STREAM_BLOCK + BLOCK_HEADER);
        enc_init(&r->record, RECORD_MAX);
        return r;
}

void stream_reader_free(struct stream_reader *r) {
        if (!r)
                return;
        free(r->block);
        enc_done(&r->record);
        free(r);
}

struct stream_counts stream_reader_counts(const struct stream_reader *r) {
        return r->counts;
}

/* Puts zeros in place of the rest of a block, which then counts as damaged like any other. A tape
 * cannot seek, but has moved past the block. */
static void skip_unreadable(struct stream_reader *r) {
        off_t at = lseek(r->fd, 0, SEEK_CUR);
        size_t n = STREAM_BLOCK - (at < 0 ? 0 : (size_t)at % STREAM_BLOCK);
        (void)lseek(r->fd, (off_t)n, SEEK_CUR);
        memset(r->block + r->have, 0, n);
        r->have += n;
        r->unreadable++;
}

/* Stops early at the end of the input. A tape refuses reads that are shorter than its blocks. */
static errint_t read_up_to(struct stream_reader *r, size_t wanted) {
        PRE(wanted <= 2 * STREAM_BLOCK + BLOCK_HEADER);
        while (r->have < wanted) {
                if (r->interrupted && r->interrupted())
                        return -EINTR;
                if (poll(&(struct pollfd){.fd = r->fd, .events = POLLIN}, 1, WAIT_MS) <= 0)
                        continue;
                ssize_t n = read(r->fd, r->block + r->have, STREAM_BLOCK);
                if (n < 0 && errno == EIO && r->unreadable < UNREADABLE_MAX) {
                        skip_unreadable(r);
                        continue;
                }
                if (n <= 0)
                        return n < 0 ? -errno : 0;
                r->unreadable = 0;
                r->have += (size_t)n;
                r->counts.bytes += (size_t)n;
        }
        return 0;
}

/* Moves the next block to the front. */
static errint_t fill(struct stream_reader *r) {
        r->have -= r->next;
        memmove(r->block, r->block + r->next, r->have);
        r->next = 0;
        return read_up_to(r, STREAM_BLOCK);
}

static void lose(struct stream_reader *r) {
        r->counts.damaged += !r->lost;
        r->lost = true;
        r->at = r->end;
}

struct header {
        uint32_t version;
        uint64_t id, number;
        size_t used, first;
};

static bool decode_header(const struct stream_reader *r, size_t at, struct header *ret) {
        struct dec d;
        if (r->have < at + BLOCK_HEADER || memcmp(r->block + at, BLOCK_MAGIC, 8) != 0)
                return false;
        dec_init(&d, r->block + at + 8, BLOCK_HEADER - 8);
        ret->version = dec_u32(&d);
        ret->id = dec_u64(&d);
        ret->number = dec_u64(&d);
        ret->used = dec_u32(&d);
        ret->first = dec_u32(&d);
        return dec_u32(&d) == crc32c(0, r->block + at, 36);
}

/* Whether a stream begins here. Its second block must follow at the right distance, which it does
 * not in a stream that was merely a file in the tree. */
static bool begins_stream(struct stream_reader *r, size_t at) {
        struct header first;
        struct header second;
        return read_up_to(r, at + BLOCK_HEADER) == 0 && decode_header(r, at, &first) &&
               first.number == 0 && read_up_to(r, at + STREAM_BLOCK + BLOCK_HEADER) == 0 &&
               decode_header(r, at + STREAM_BLOCK, &second) && second.id == first.id &&
               second.number == 1;
}

/* A block that was cut short ends where another stream begins. */
static size_t block_length(struct stream_reader *r) {
        const size_t len = MIN_OF(r->have, STREAM_BLOCK);
        for (size_t at = BLOCK_HEADER; at < len; at++)
                if (r->block[at] == BLOCK_MAGIC[0] &&
                    memcmp(r->block + at, BLOCK_MAGIC, MIN_OF(len - at, (size_t)8)) == 0 &&
                    begins_stream(r, at))
                        return at;
        return len;
}

/* Bytes may be missing, so the next block can begin anywhere. */
static errint_t skip_to_magic(struct stream_reader *r) {
        const uint8_t *magic = memmem(r->block + 1, r->have - 1, BLOCK_MAGIC, 8);
        r->next = magic ? (size_t)(magic - r->block) : r->have - 7;
        lose(r);
        return r->started || r->counts.bytes < SEARCH_MAX ? 0 : -EMEDIUMTYPE;
}

static errint_t next_block(struct stream_reader *r) {
        struct header h;
        errint_t error = fill(r);
        if (error < 0)
                return error;
        if (r->have < BLOCK_HEADER)
                return r->started ? -ENODATA : r->unreadable > 0 ? -EIO : -EMEDIUMTYPE;
        if (!decode_header(r, 0, &h))
                return skip_to_magic(r);
        if (r->started && h.id != r->id && begins_stream(r, 0)) {
                lose(r);
                r->started = false;
        }
        if (!r->started && h.version > STREAM_VERSION)
                return -ENOTSUP;
        bool foreign = r->started && h.id != r->id;
        if (foreign && !r->lost) /* an older stream, on a device */
                return -ENODATA;
        if (foreign || h.used > BLOCK_PAYLOAD || h.first > h.used)
                return skip_to_magic(r);
        if (h.number != r->next_number)
                lose(r);
        r->started = true;
        r->id = h.id;
        r->next_number = h.number + 1;
        r->next = block_length(r);
        r->end = MIN_OF(BLOCK_HEADER + h.used, r->next);
        r->at = r->lost ? MIN_OF(BLOCK_HEADER + h.first, r->end) : BLOCK_HEADER;
        return 0;
}

bool stream_read_next(struct stream_reader *r) {
        struct header h;
        r->at = r->end;
        r->started = false;
        r->next_number = 0;
        bool follows = fill(r) == 0 && decode_header(r, 0, &h) && h.number == 0;
        r->counts.damaged += !follows && r->unreadable > 0; /* one may have followed */
        return follows;
}

/* Into r->record. -EAGAIN: part of it was lost. */
static errint_t take(struct stream_reader *r, size_t n) {
        enc_reset(&r->record);
        while (r->record.len < n) {
                errint_t error = r->at == r->end ? next_block(r) : 0;
                if (error < 0 || r->lost)
                        return error < 0 ? error : -EAGAIN;
                size_t part = MIN_OF(n - r->record.len, r->end - r->at);
                enc_raw(&r->record, r->block + r->at, part);
                if (r->record.err < 0)
                        return r->record.err;
                r->at += part;
        }
        return 0;
}

static errint_t read_record(struct stream_reader *r, struct stream_record *ret) {
        while (r->lost && r->at == r->end) {
                errint_t error = next_block(r);
                if (error < 0)
                        return error;
        }
        r->lost = false;
        errint_t error = take(r, RECORD_HEADER);
        if (error < 0)
                return error;
        struct dec d;
        struct stream_record record = {.kind = r->record.data[0]};
        memcpy(record.id.bytes, r->record.data + 1, SHA256_SIZE);
        dec_init(&d, r->record.data + 33, 8);
        record.len = dec_u32(&d);
        if (dec_u32(&d) != crc32c(0, r->record.data, 37) || record.len > RECORD_MAX) {
                lose(r);
                return -EAGAIN;
        }
        error = take(r, record.len);
        record.data = r->record.data;
        if (error == 0)
                *ret = record;
        return error;
}

errint_t stream_read(struct stream_reader *r, struct stream_record *ret) {
        errint_t error = -EAGAIN;
        while (error == -EAGAIN)
                error = read_record(r, ret);
        return error;
}

errint_t stream_catalog_each(const struct stream_record *catalog, stream_listed_fn fn, void *ctx) {
        struct dec d;
        dec_init(&d, catalog->data, catalog->len);
        while (dec_left(&d) > 0) {
                struct repo_id id;
                enum stream_kind kind = dec_u8(&d);
                const uint8_t *bytes = dec_raw(&d, SHA256_SIZE);
                uint64_t block = dec_u64(&d);
                if (d.err < 0)
                        return d.err;
                memcpy(id.bytes, bytes, SHA256_SIZE);
                fn(ctx, kind, &id, block);
        }
        return 0;
}
