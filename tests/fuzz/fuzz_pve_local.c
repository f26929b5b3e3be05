/* fuzz_pve_local.c: any bytes as config.db-local. What is accepted is written the same way again,
 * and any numbers come back as they were written. */
#include "start/local_record.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        struct local_record record = {0}, back = {0};
        char text[LOCAL_RECORD_MAX];

        if (local_record_parse(data, size, &record) == 0)
                POST(local_record_format(&record, text) == size && memcmp(text, data, size) == 0);
        else if (size >= sizeof(record))
                memcpy(&record, data, sizeof(record));
        POST(local_record_parse(text, local_record_format(&record, text), &back) == 0);
        POST(memcmp(&record, &back, sizeof(record)) == 0);
        return 0;
}
