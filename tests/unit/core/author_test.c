/* author_test.c: the facts of an author. */
#include "core/feature.h"
#include "core/op.h"

#include "unit.h"

static const struct login alice = {true, 1000};

START_TEST(facts_have_one_encoding) {
        CLEANUP(enc_done) struct enc e;
        unsigned seed = 1, accepted = 0;

        enc_init(&e, 32);
        for (unsigned i = 0; i < 20000; i++) {
                uint8_t bytes[8] = {(uint8_t)(i % 17)};
                const int32_t pid = rand_r(&seed) % 5 - 1;
                struct dec d;

                for (size_t k = 1; k < sizeof(bytes); k++)
                        bytes[k] = (uint8_t)(rand_r(&seed) & 0x83);
                dec_init(&d, bytes, sizeof(bytes));
                const struct author_facts f = author_facts_decode(&d, pid);
                if (d.err < 0)
                        continue;
                accepted++;
                enc_reset(&e);
                author_facts_encode(&f, pid, &e);
                ck_assert(author_facts_known(&f) && e.len == sizeof(bytes) - dec_left(&d) &&
                          memcmp(e.data, bytes, e.len) == 0);
        }
        ck_assert_uint_gt(accepted, 1000);
}
END_TEST

START_TEST(facts_need_level_4) {
        struct op op = {.kind = OP_UNLINK, .caller.facts.login = alice};

        ck_assert_uint_eq(feature_level_needed(&op), 4);
        op.caller.facts = (struct author_facts){0};
        ck_assert_uint_eq(feature_level_needed(&op), 1);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {facts_have_one_encoding, facts_need_level_4};
        return suite_of("author", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
