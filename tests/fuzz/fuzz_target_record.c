/* fuzz_target_record.c: a record of a service's targets. What decodes has only one encoding, and
 * no longer decodes with a flipped bit. */
#include "rollout/target_files.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree uint8_t *bytes = g_memdup2(data, size);
        g_autoptr(GTree) files = NULL, damaged = NULL;
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, TARGET_BYTES_MAX);
        if (size >= 4) /* or hardly any input would get past the checksum */
                le_put(bytes + size - 4, crc32c(0, bytes, size - 4), 4);
        if (target_files_decode(bytes, size, &files) < 0)
                return 0;
        target_files_encode(files, &e);
        POST(e.len == size && memcmp(e.data, bytes, size) == 0);
        for (size_t bit = 0; bit < MIN_OF(size, (size_t)256) * 8; bit++) {
                bytes[bit / 8] ^= (uint8_t)(1U << bit % 8);
                POST(target_files_decode(bytes, size, &damaged) == -EBADMSG);
                bytes[bit / 8] = e.data[bit / 8];
        }
        return 0;
}
