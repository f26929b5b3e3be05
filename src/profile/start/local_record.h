/* local_record.h: the content of config.db-local (local_mode.h), one line:
 *
 *     1 ID EPOCH CRC
 *
 * 1 is the version. ID is the cluster id as two hexadecimal numbers of 16 digits, and EPOCH is
 * decimal. CRC, of 8 hexadecimal digits, is the CRC-32C of what precedes it, with the space. */
#pragma once

#include "base/io.h"

#define LOCAL_RECORD_MAX 80u /* with a NUL */

struct local_record {
        uint64_t id[2]; /* the halves, read as big-endian */
        uint64_t adopted;
};

/* Returns the length of the text. */
size_t local_record_format(const struct local_record *record, char text[LOCAL_RECORD_MAX]);
/* -EBADMSG for all that local_record_format does not write. */
errint_t local_record_parse(const void *p, size_t n, struct local_record *ret);
