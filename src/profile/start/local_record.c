/* local_record.c: see local_record.h. */
#include "local_record.h"

#include "base/hash.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

size_t local_record_format(const struct local_record *record, char text[LOCAL_RECORD_MAX]) {
        size_t n = (size_t)g_snprintf(text, LOCAL_RECORD_MAX,
                                      "1 %016" PRIx64 " %016" PRIx64 " %" PRIu64 " ", record->id[0],
                                      record->id[1], record->adopted);

        return n + (size_t)g_snprintf(text + n, LOCAL_RECORD_MAX - n, "%08" PRIx32 "\n",
                                      crc32c(0, text, n));
}

errint_t local_record_parse(const void *p, size_t n, struct local_record *ret) {
        char text[LOCAL_RECORD_MAX] = "", *next = text + 1;
        struct local_record record;

        if (n == 0 || n >= sizeof(text))
                return -EBADMSG;
        memcpy(text, p, n);
        record.id[0] = g_ascii_strtoull(next, &next, 16);
        record.id[1] = g_ascii_strtoull(next, &next, 16);
        record.adopted = g_ascii_strtoull(next, &next, 10);
        /* This checks the version, the numbers, the CRC and the end at once. */
        if (local_record_format(&record, text) != n || memcmp(text, p, n) != 0)
                return -EBADMSG;
        *ret = record;
        return 0;
}
