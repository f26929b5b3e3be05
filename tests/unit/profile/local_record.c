/* local_record.c: the line in config.db-local. */
#include "start/local_record.h"
#include "unit.h"

#include <glib.h>

START_TEST(a_record_has_its_golden_bytes) {
        const struct local_record record = {{0x0123456789abcdef, 0xfedcba9876543210}, 12};
        struct local_record back = {0};
        g_autofree char *golden = NULL;
        char text[LOCAL_RECORD_MAX];
        gsize len = 0;

        ck_assert(g_file_get_contents(unit_data("pmxcfs/local-1"), &golden, &len, NULL));
        ck_assert_uint_eq(local_record_format(&record, text), len);
        ck_assert_str_eq(text, golden);
        ck_assert_int_eq(local_record_parse(golden, len, &back), 0);
        ck_assert_int_eq(memcmp(&back, &record, sizeof(record)), 0);
}
END_TEST

START_TEST(every_cut_and_flipped_bit_is_refused) {
        g_autoptr(GRand) random = g_rand_new_with_seed(1);

        for (unsigned shift = 0; shift < 64; shift++) {
                const uint64_t x = (uint64_t)g_rand_int(random) << 32 | g_rand_int(random);
                const struct local_record record = {{x >> shift, ~x}, UINT64_MAX >> shift};
                struct local_record back = {0};
                char text[LOCAL_RECORD_MAX];
                const size_t n = local_record_format(&record, text);

                ck_assert_int_eq(local_record_parse(text, n, &back), 0);
                ck_assert_int_eq(memcmp(&back, &record, sizeof(record)), 0);
                for (size_t len = 0; len <= n + 1; len++)
                        ck_assert_int_eq(local_record_parse(text, len, &back),
                                         len == n ? 0 : -EBADMSG);
                for (size_t bit = 0; bit < 8 * n; bit++) {
                        uint8_t *byte = (uint8_t *)text + bit / 8;
                        *byte ^= (uint8_t)(1u << bit % 8);
                        ck_assert_int_eq(local_record_parse(text, n, &back), -EBADMSG);
                        *byte ^= (uint8_t)(1u << bit % 8);
                }
        }
}
END_TEST

static Suite *suite_local_record(void) {
        const TTest *const tests[] = {a_record_has_its_golden_bytes,
                                      every_cut_and_flipped_bit_is_refused};
        return suite_of("local_record", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_local_record)
