/* test_seal.c: a sealed text opens only unchanged, with its whole secret and its purpose. */
#include "base/seal.h"
#include "unit.h"

#include <glib.h>

START_TEST(each_input_of_a_seal_counts) {
        uint8_t secret[128] = {1};
        g_autofree char *sealed = seal_text(secret, sizeof(secret), "a", "text");
        g_autofree char *opened = seal_open(secret, sizeof(secret), "a", sealed);
        gsize size = 0;
        g_autofree uint8_t *bytes = g_base64_decode(sealed, &size);

        ck_assert_pstr_eq(opened, "text");
        ck_assert_ptr_null(seal_open(secret, sizeof(secret), "b", sealed));
        for (size_t i = 0; i < sizeof(secret); i++) {
                secret[i] ^= 1;
                ck_assert_ptr_null(seal_open(secret, sizeof(secret), "a", sealed));
                secret[i] ^= 1;
        }
        for (size_t i = 0; i < size; i++) {
                bytes[i] ^= 1;
                g_autofree char *changed = g_base64_encode(bytes, size);
                g_autofree char *cut = g_base64_encode(bytes, i);
                ck_assert_ptr_null(seal_open(secret, sizeof(secret), "a", changed));
                ck_assert_ptr_null(seal_open(secret, sizeof(secret), "a", cut));
                bytes[i] ^= 1;
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {each_input_of_a_seal_counts};

        return suite_of("base.seal", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
