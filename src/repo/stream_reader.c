/* stream_reader.c: see repo/stream.h. A damaged or missing block costs only the records that touch
 * it. A block that was cut short still gives the records that it holds in full. */
#include "stream_format.h"

#include <poll.h>
#include <unistd.h>

#define WAIT_MS    100
#define SEARCH_MAX (64 * MIB) /* for the first block */

struct stream_reader {
        int fd;
        bool (*interrupted)(void);
        uint8_t *block;    /* the current one, and what was read beyond it */
        size_t have, next; /* bytes in it; where the next block should begin */
        size_t at, end;    /* what is left of it */
        bool started;      /* a sound block has been seen, of the stream `id` */
        uint64_t id, next_number;
        bool lost; /* the next record must be found through a block's header */
        struct enc record;
        struct stream_counts counts;
};

struct stream_reader *stream_reader_new(int fd, bool (*interrupted)(void)) {
        struct stream_reader *r = NEW(struct stream_reader);
        r->fd = fd;
        r->interrupted = interrupted;
        r->block = xmalloc(2 * STREAM_BLOCK);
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

/* Moves the next block to the front. A tape refuses reads that are shorter than its blocks. */
static errint_t fill(struct stream_reader *r) {
        r->have -= r->next;
        memmove(r->block, r->block + r->next, r->have);
        r->next = 0;
        while (r->have < STREAM_BLOCK) {
                if (r->interrupted && r->interrupted())
                        return -EINTR;
                if (poll(&(struct pollfd){.fd = r->fd, .events = POLLIN}, 1, WAIT_MS) <= 0)
                        continue;
                ssize_t n = read(r->fd, r->block + r->have, STREAM_BLOCK);
                if (n <= 0)
                        return n < 0 ? -errno : 0;
                r->have += (size_t)n;
                r->counts.bytes += (size_t)n;
        }
        return 0;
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

static bool decode_header(const struct stream_reader *r, struct header *ret) {
        struct dec d;
        if (r->have < BLOCK_HEADER || memcmp(r->block, BLOCK_MAGIC, 8) != 0)
                return false;
        dec_init(&d, r->block + 8, BLOCK_HEADER - 8);
        ret->version = dec_u32(&d);
        ret->id = dec_u64(&d);
        ret->number = dec_u64(&d);
        ret->used = dec_u32(&d);
        ret->first = dec_u32(&d);
        return dec_u32(&d) == crc32c(0, r->block, 36);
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
                return r->started ? -ENODATA : -EMEDIUMTYPE;
        if (!decode_header(r, &h))
                return skip_to_magic(r);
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
        r->next = MIN_OF(r->have, STREAM_BLOCK);
        r->end = MIN_OF(BLOCK_HEADER + h.used, r->have);
        r->at = r->lost ? MIN_OF(BLOCK_HEADER + h.first, r->end) : BLOCK_HEADER;
        return 0;
}

bool stream_read_next(struct stream_reader *r) {
        struct header h;
        r->at = r->end;
        r->started = false;
        r->next_number = 0;
        return fill(r) == 0 && decode_header(r, &h) && h.number == 0;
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
