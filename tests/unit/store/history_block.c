/* history_block.c: the checks in a block of versions: their bytes, and what they save. */
#include "history/history_format.h"
#include "unit.h"

#include <glib.h>

#define VERSIONS    3u
#define CONTENT_LEN 40u

/* Its bytes are random, so that no version of zstd compresses them. */
static void encode_sample(struct enc *e) {
        CLEANUP(history_block_done) struct history_block b = {0};
        uint64_t seed = 1;

        for (uint64_t id = 1; id <= VERSIONS; id++) {
                uint8_t bytes[CONTENT_LEN + 8];
                for (size_t i = 0; i < sizeof(bytes); i++)
                        bytes[i] = (uint8_t)next_random(&seed);
                history_block_add(&b, id, bytes + CONTENT_LEN, 8, bytes, CONTENT_LEN);
        }
        enc_init(e, HISTORY_VALUE_MAX);
        history_block_encode(&b, e);
        ck_assert_int_eq(e->err, 0);
}

START_TEST(the_bytes_are_those_of_the_golden_file) {
        g_autoptr(GString) hex = g_string_new("");
        g_autofree char *golden = NULL;
        CLEANUP(enc_done) struct enc e;

        encode_sample(&e);
        for (size_t i = 0; i < e.len; i++)
                g_string_append_printf(hex, "%02x", e.data[i]);
        ck_assert(g_file_get_contents(TEST_DATA_DIR "/history/block-checks-1.hex", &golden, NULL,
                                      NULL));
        ck_assert_str_eq(hex->str, g_strstrip(golden));
}
END_TEST

START_TEST(a_damaged_byte_costs_one_content_or_is_refused) {
        CLEANUP(enc_done) struct enc e;
        unsigned confined = 0;

        encode_sample(&e);
        for (size_t at = 4; at < e.len; at++) {
                CLEANUP(history_block_done) struct history_block b = {0};
                unsigned damaged = 0;
                e.data[at] ^= 0xff;
                ck_assert_int_eq(history_block_decode(VERSIONS, e.data, e.len, &b), -EBADMSG);
                if (history_block_salvage(VERSIONS, e.data, e.len, &b) == 0) {
                        for (size_t i = 0; i < b.n; i++)
                                damaged += b.items[i].damaged;
                        ck_assert_uint_eq(damaged, 1);
                        confined++;
                }
                e.data[at] ^= 0xff;
        }
        ck_assert_uint_eq(confined, (size_t)VERSIONS * CONTENT_LEN);
}
END_TEST

static Suite *history_block_suite(void) {
        const TTest *const tests[] = {the_bytes_are_those_of_the_golden_file,
                                      a_damaged_byte_costs_one_content_or_is_refused};

        return suite_of("history_block", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_block_suite)
