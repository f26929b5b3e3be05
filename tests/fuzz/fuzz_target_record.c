/* fuzz_target_record.c: a record of a service's targets. What decodes no longer does with a flipped
 * bit. Version 2 has only one encoding, and version 1 can be written as version 2. */
#include "rollout/target_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree uint8_t *bytes = g_memdup2(data, size);
        TARGET_RECORD(record);
        TARGET_RECORD(again);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, TARGET_BYTES_MAX);
        if (size >= 4) /* or hardly any input would get past the checksum */
                le_put(bytes + size - 4, crc32c(0, bytes, size - 4), 4);
        if (target_record_decode(bytes, size, &record) < 0)
                return 0;
        target_record_encode(&record, &e);
        POST(record.version == 1 || (e.len == size && memcmp(e.data, bytes, size) == 0));
        POST(target_record_decode(e.data, e.len, &again) == 0);
        g_autoptr(GTree) difference = target_record_difference(record.files, again.files);
        POST(g_tree_nnodes(difference) == 0);
        for (size_t bit = 0; bit < MIN_OF(size, (size_t)256) * 8; bit++) {
                bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
                POST(target_record_decode(bytes, size, &again) == -EBADMSG);
                bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
        }
        return 0;
}
