/* tally_record.h (private to store): the file `tally` in the run directory (tally.h). Pure.
 *
 *   u32 version (1), the fields of struct tally_record as u64, u32 CRC-32C */
#pragma once

#include "base/base.h"

#define TALLY_RECORD_SIZE 56u

struct tally_record {
        uint64_t generation; /* of the database, see files/pairing.h */
        uint64_t seq;        /* of the last change that was counted */
        uint64_t at;         /* the tally's offset in the tail */
        uint64_t values[2];  /* it has one of these; they differ only while it is written */
        uint64_t written_us; /* since 1970 */
};
void tally_record_encode(const struct tally_record *record, uint8_t out[TALLY_RECORD_SIZE]);
/* -EBADMSG for anything but a sound record of this version. */
errint_t tally_record_decode(const void *p, size_t n, struct tally_record *ret);
