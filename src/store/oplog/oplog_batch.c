/* oplog_batch.c: see oplog_batch.h. */
#include "oplog_batch.h"

#include "base/hold.h"
#include "oplog_private.h"
#include <glib.h>
#include <string.h>

/* The length of the records that make the next batch, and the checksum of the last one. */
static size_t choose_records(const uint8_t *records, size_t n, uint32_t *ret_chain) {
        struct dec d;

        dec_init(&d, records, n);
        while (dec_left(&d) > 0 && n - dec_left(&d) < OPLOG_BATCH_BYTES) {
                const uint64_t body = dec_varint(&d);
                *ret_chain = dec_u32(&d);
                (void)dec_raw(&d, body); /* skipped */
                POST(d.err == 0);
        }
        return n - dec_left(&d);
}

struct oplog_batch oplog_batch_encode(struct oplog_walk *walk, const uint8_t *records, size_t n,
                                      uint64_t at, uint8_t **ret_record) {
        const struct oplog_walk before = *walk;
        const size_t raw_len = choose_records(records, n, &walk->chain);
        struct oplog_batch batch = {.at = (uint32_t)at, .raw_len = (uint32_t)raw_len};
        /* The next record may be written to the last page, so the batch has to end before that. */
        const uint64_t last_page = (at + raw_len - 1) / OPLOG_PAGE * OPLOG_PAGE;
        size_t len = 0;

        *ret_record = nullptr;
        if (last_page <= at + OPLOG_BATCH_FRONT_MAX)
                return batch;
        const size_t room = MIN_OF(last_page - at, OPLOG_RECORD_MAX) - OPLOG_BATCH_FRONT_MAX;
        cleanup_free uint8_t *frame = xmalloc(room);
        if (compress_zstd_tightly(records, raw_len, frame, room, &len) < 0)
                return batch;
        *ret_record = xmalloc(OPLOG_BATCH_FRONT_MAX + len);
        batch.len = (uint32_t)oplog_encode_batch(&before, frame, len, raw_len, *ret_record);
        return batch;
}

errint_t oplog_batch_unpack(const struct oplog_record *batch, uint8_t **ret) {
        if (batch->raw_len <= batch->log_len || batch->raw_len > OPLOG_BATCH_RAW_MAX)
                return -EBADMSG;
        cleanup_free uint8_t *records = xmalloc(batch->raw_len);
        const errint_t r =
                decompress_zstd(batch->payload, batch->payload_len, records, batch->raw_len);
        if (r == 0)
                *ret = steal_pointer(&records);
        return r;
}

/* --- reading back */

struct written_batch {
        struct oplog_batch place;
        struct oplog_walk before;
};

struct oplog_batches {
        pthread_mutex_t lock; /* guards all below */
        GArray *written[2];   /* struct written_batch, by half */
        /* A node that catches up asks for each record in turn, so the last batch stays unpacked. */
        uint8_t *unpacked;
        uint64_t unpacked_at; /* in the file */
        uint64_t drops;       /* a batch that was read before one is not kept */
};

struct oplog_batches *oplog_batches_new() {
        struct oplog_batches *b = NEW(struct oplog_batches);

        (void)pthread_mutex_init(&b->lock, nullptr); /* default attributes: cannot fail */
        for (size_t half = 0; half < ARRAY_LEN(b->written); half++)
                b->written[half] = g_array_new(FALSE, FALSE, sizeof(struct written_batch));
        return b;
}

void oplog_batches_free(struct oplog_batches *b) {
        for (size_t half = 0; half < ARRAY_LEN(b->written); half++)
                g_array_unref(b->written[half]);
        free(b->unpacked);
        (void)pthread_mutex_destroy(&b->lock); /* nobody holds it */
        free(b);
}

void oplog_batches_add(struct oplog_batches *b, unsigned half, struct oplog_batch batch,
                       const struct oplog_walk *before) {
        const struct written_batch added = {batch, *before};

        HOLD(&b->lock);
        g_array_append_val(b->written[half], added);
}

/* The index of the first batch that ends behind `at`. */
static guint first_behind(const GArray *written, uint64_t at) {
        guint low = 0, high = written->len;

        while (low < high) {
                const guint middle = low + ((high - low) / 2);
                const struct oplog_batch *x =
                        &g_array_index(written, struct written_batch, middle).place;
                if ((uint64_t)x->at + x->raw_len > at)
                        high = middle;
                else
                        low = middle + 1;
        }
        return low;
}

void oplog_batches_drop_from(struct oplog_batches *b, unsigned half, uint64_t at) {
        HOLD(&b->lock);
        g_array_set_size(b->written[half], first_behind(b->written[half], at));
        free(steal_pointer(&b->unpacked));
        b->drops++;
}

static errint_t read_batch(struct oplog *l, uint64_t offset, struct written_batch x,
                           uint8_t **ret) {
        cleanup_free uint8_t *bytes = xmalloc(x.place.len);
        cleanup_free struct oplog_extent *extents = xmalloc(OPLOG_EXTENTS_MAX * sizeof(*extents));
        struct oplog_record record;
        size_t got = 0;
        const errint_t r = disk_pread(l->reader, bytes, x.place.len, offset, &got);

        if (r < 0)
                return r;
        if (oplog_decode(bytes, got, &x.before, extents, &record, &got, &(bool){}) < 0 ||
            (int)record.kind != OPLOG_BATCH || record.raw_len != x.place.raw_len)
                return -EBADMSG;
        return oplog_batch_unpack(&record, ret);
}

/* A batch with its records, which belong to one reader until it gives them back. */
struct borrowed_batch {
        struct written_batch written;
        uint64_t offset, drops;
        uint8_t *records; /* NULL: they have to be read */
};

static bool borrow_batch(struct oplog *l, unsigned half, uint64_t at, uint64_t end,
                         struct borrowed_batch *ret) {
        struct oplog_batches *b = l->batches;

        HOLD(&b->lock);
        const guint i = first_behind(b->written[half], at);
        if (i == b->written[half]->len)
                return false;
        const struct written_batch found = g_array_index(b->written[half], struct written_batch, i);
        if (found.place.at >= end)
                return false;
        *ret = (struct borrowed_batch){found, oplog_half_at(l, half) + found.place.at, b->drops,
                                       nullptr};
        if (b->unpacked_at == ret->offset)
                ret->records = steal_pointer(&b->unpacked);
        return true;
}

static void give_back(struct oplog_batches *b, const struct borrowed_batch *x) {
        HOLD(&b->lock);
        if (x->drops != b->drops) {
                free(x->records);
                return;
        }
        free(b->unpacked);
        b->unpacked = x->records;
        b->unpacked_at = x->offset;
}

errint_t oplog_batches_expand(struct oplog *l, unsigned half, uint64_t at, uint64_t end,
                              uint8_t *to) {
        struct borrowed_batch x;

        for (uint64_t next = at; next < end && borrow_batch(l, half, next, end, &x);) {
                const struct oplog_batch place = x.written.place;
                const errint_t r = x.records ? 0 : read_batch(l, x.offset, x.written, &x.records);
                if (r < 0)
                        return r;
                const uint64_t from = MAX_OF(at, (uint64_t)place.at);
                next = MIN_OF(end, (uint64_t)place.at + place.raw_len);
                memcpy(to + (from - at), x.records + (from - place.at), next - from);
                give_back(l->batches, &x);
        }
        return 0;
}
