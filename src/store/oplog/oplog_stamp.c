/* oplog_stamp.c: writing and finding stamps, and looking for records behind a gap. */
#include "base/hold.h"
#include "oplog_private.h"

#include "base/hash.h"
#include <string.h>

#define STAMP_BODY   (OPLOG_STAMP_SIZE - 4)
#define SCAN_STEP    (256 * KIB)
#define CHAIN_BYTES  (4 * OPLOG_RECORD_MAX)
#define SEARCH_BYTES (2 * OPLOG_PAGE) /* where a record is looked for, from the first data on */
#define RECORD_BYTES 64u              /* of a typical small record, to estimate what a gap held */

void oplog_stamp_encode(struct oplog_stamp stamp, uint32_t key, uint8_t out[OPLOG_STAMP_SIZE]) {
        out[0] = OPLOG_STAMP_VERSION;
        le_put(out + 1, stamp.seq, 7);
        le_put(out + 8, stamp.epochs, 4);
        le_put(out + STAMP_BODY, crc32c(key, out, STAMP_BODY), 4);
}

bool oplog_stamp_decode(const uint8_t in[OPLOG_STAMP_SIZE], uint32_t key, struct oplog_stamp *ret) {
        struct dec d;
        if (in[0] != OPLOG_STAMP_VERSION)
                return false;
        dec_init(&d, in, OPLOG_STAMP_SIZE);
        uint64_t seq = dec_u64(&d) >> 8;
        uint32_t epochs = dec_u32(&d);
        if (dec_u32(&d) != crc32c(key, in, STAMP_BODY))
                return false;
        *ret = (struct oplog_stamp){.seq = seq, .epochs = epochs};
        return true;
}

static void raise_to(struct oplog_stamp *highest, struct oplog_stamp stamp) {
        highest->seq = MAX_OF(highest->seq, stamp.seq);
        highest->epochs = MAX_OF(highest->epochs, stamp.epochs);
}

void oplog_set_stamp(struct oplog *l, struct oplog_stamp stamp) {
        HOLD(&l->lock);
        raise_to(&l->stamp, stamp);
}

/* What cannot be read, or lies behind the half, becomes zeros. */
static void read_or_zero(struct oplog *l, unsigned half, uint64_t at, uint8_t *to, size_t n) {
        const uint64_t offset = oplog_half_at(l, half) + at;
        size_t got = 0;
        memset(to, 0, n);
        n = MIN_OF(n, l->half_size - at);
        if (disk_pread(l->reader, to, n, offset, &got) == 0)
                return;
        for (size_t i = 0; i < n; i += OPLOG_PAGE) {
                size_t len = MIN_OF(OPLOG_PAGE, n - i);
                if (disk_pread(l->reader, to + i, len, offset + i, &got) < 0)
                        memset(to + i, 0, len);
        }
}

uint64_t oplog_find_stamps(struct oplog *l, unsigned half, uint64_t salt,
                           struct oplog_stamp *highest) {
        const size_t step = MIN_OF(SCAN_STEP, l->half_size);
        cleanup_free uint8_t *data = xmalloc(step);
        struct oplog_walk walk;
        uint64_t last = 0;
        oplog_walk_init(&walk, salt);
        for (uint64_t at = 0; at < l->half_size; at += step) {
                read_or_zero(l, half, at, data, step);
                for (size_t end = OPLOG_SECTOR; end <= step; end += OPLOG_SECTOR) {
                        struct oplog_stamp stamp;
                        if (!oplog_stamp_decode(data + end - OPLOG_STAMP_SIZE, walk.key, &stamp))
                                continue;
                        raise_to(highest, stamp);
                        last = at + end;
                }
        }
        return last;
}

struct frame {
        size_t at, crc_at, body_at, end;
        uint32_t crc;
        uint16_t low;
};

static bool read_frame(const uint8_t *data, size_t n, size_t at, struct frame *ret) {
        struct dec d;
        dec_init(&d, data + at, n - at);
        uint64_t body = dec_varint(&d);
        uint32_t crc = dec_u32(&d);
        size_t body_at = n - dec_left(&d);
        (void)dec_u8(&d); /* the tag */
        uint16_t low = dec_u16(&d);
        if (d.err < 0 || body < 3 || body > n - body_at)
                return false;
        *ret = (struct frame){at, body_at - 4, body_at, body_at + body, crc, low};
        return true;
}

/* Finds the record that is chained from `first`, if its `low` is less than `range` above the given
 * one. */
static bool find_successor(const uint8_t *data, size_t n, struct frame first, uint16_t low,
                           uint64_t range, struct frame *ret) {
        struct frame next;
        for (uint64_t place = first.end; place < n; place = oplog_next_place(first.end, place)) {
                if (!read_frame(data, n, place, &next) || (uint16_t)(next.low - low) >= range)
                        continue;
                uint32_t crc = crc32c(first.crc, data + place, next.crc_at - place);
                if (crc32c(crc, data + next.body_at, next.end - next.body_at) == next.crc) {
                        *ret = next;
                        return true;
                }
        }
        return false;
}

/* Does padding begin at `end`, and end in a stamp of any salt? */
static bool is_stamped(const uint8_t *data, size_t n, size_t end) {
        size_t at = end;
        while (at < MIN_OF(n, end + OPLOG_PAGE) && data[at] == 0)
                at++;
        return at > end && at < n && data[at] == OPLOG_STAMP_VERSION &&
               (at + OPLOG_STAMP_SIZE) % OPLOG_SECTOR == 0;
}

/* Follows the chain of records from offset `at` of a half until it ends or a stamp follows one. */
static bool chain_is_stamped(struct oplog *l, unsigned half, uint64_t at) {
        cleanup_free uint8_t *data = xmalloc(CHAIN_BYTES);
        for (;;) {
                const uint64_t base = at / OPLOG_PAGE * OPLOG_PAGE, began = at;
                struct frame record;
                read_or_zero(l, half, base, data, CHAIN_BYTES);
                if (!read_frame(data, CHAIN_BYTES, at - base, &record))
                        return false;
                do {
                        if (is_stamped(data, CHAIN_BYTES, record.end))
                                return true;
                        at = base + record.at;
                } while (find_successor(data, CHAIN_BYTES, record, 0, UINT64_MAX, &record));
                if (at == began)
                        return false;
        }
}

bool oplog_seems_to_continue(struct oplog *l, unsigned half, uint64_t salt, uint64_t end,
                             uint64_t seq) {
        const uint64_t base = end / OPLOG_PAGE * OPLOG_PAGE;
        const size_t n = MIN_OF(CHAIN_BYTES, l->half_size - base);
        if (n == 0)
                return false;
        cleanup_free uint8_t *data = xmalloc(n);
        read_or_zero(l, half, base, data, n);
        size_t from = end - base;
        while (from < n && data[from] == 0)
                from++;
        const uint64_t range = (base + from - end + OPLOG_PAGE) / RECORD_BYTES;
        for (size_t at = from; at < MIN_OF(n, from + SEARCH_BYTES); at++) {
                struct frame first, next;
                /* The half has no stamp of this salt, so a stamped chain is of an earlier one. */
                if (read_frame(data, n, at, &first) &&
                    find_successor(data, n, first, (uint16_t)(seq + 1 + salt), range, &next))
                        return !chain_is_stamped(l, half, base + at);
        }
        return false;
}
