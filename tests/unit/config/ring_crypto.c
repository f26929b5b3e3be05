/* ring_crypto.c: the keys of corosync.conf decide, and else the way that corosync was built. */
#include "config/ring_crypto.h"
#include "unit.h"
#include "workdir.h"

#include <glib.h>
#include <sys/stat.h>

static void install_corosync(const char *features) {
        g_autofree char *script =
                g_strdup_printf("#!/bin/sh\necho 'Built-in features: %s'\n", features);
        g_autofree char *here = g_get_current_dir();

        workdir_put("corosync", script, strlen(script));
        ck_assert_int_eq(chmod("corosync", 0755), 0);
        ck_assert_int_eq(setenv("PATH", here, 1), 0);
}

static void gives(struct ring_crypto_keys keys, bool encrypts, bool authenticates) {
        const struct ring_crypto crypto = ring_crypto_of(&keys);

        ck_assert_int_eq(crypto.encrypts, encrypts);
        ck_assert_int_eq(crypto.authenticates, authenticates);
}

START_TEST(the_default_is_that_of_the_installed_corosync) {
        workdir_enter();
        for (int enforces = 0; enforces < 2; enforces++) {
                install_corosync(enforces ? "systemd enforce_encryption pie" : "systemd pie");
                gives((struct ring_crypto_keys){}, enforces, enforces);
                gives((struct ring_crypto_keys){.crypto_hash = "sha256"}, enforces, true);
                gives((struct ring_crypto_keys){.secauth = "off"}, false, false);
                gives((struct ring_crypto_keys){.secauth = "on"}, true, true);
                gives((struct ring_crypto_keys){"knet", "on", "none", ""}, false, true);
                gives((struct ring_crypto_keys){"udpu", "on"}, false, false);
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {the_default_is_that_of_the_installed_corosync};

        return suite_of("config.ring_crypto", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
