/* tally_record.c: see tally_record.h. */
#include "tally_record.h"

#include "base/codec.h"
#include "base/hash.h"

#define TALLY_VERSION 1u
#define TALLY_BODY    (TALLY_RECORD_SIZE - 4)

void tally_record_encode(const struct tally_record *record, uint8_t out[TALLY_RECORD_SIZE]) {
        const uint64_t fields[] = {record->generation, record->seq,       record->at,
                                   record->values[0],  record->values[1], record->written_us};

        le_put(out, TALLY_VERSION, 4);
        for (size_t i = 0; i < ARRAY_LEN(fields); i++)
                le_put(out + 4 + (8 * i), fields[i], 8);
        le_put(out + TALLY_BODY, crc32c(0, out, TALLY_BODY), 4);
}

errint_t tally_record_decode(const void *p, size_t n, struct tally_record *ret) {
        struct tally_record found;
        struct dec d;

        if (n != TALLY_RECORD_SIZE)
                return -EBADMSG;
        dec_init(&d, p, n);
        const uint32_t version = dec_u32(&d);
        found.generation = dec_u64(&d);
        found.seq = dec_u64(&d);
        found.at = dec_u64(&d);
        found.values[0] = dec_u64(&d);
        found.values[1] = dec_u64(&d);
        found.written_us = dec_u64(&d);
        if (version != TALLY_VERSION || dec_u32(&d) != crc32c(0, p, TALLY_BODY))
                return -EBADMSG;
        *ret = found;
        return 0;
}
