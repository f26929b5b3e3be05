/* trust.c: which corosync.conf a daemon may install, and how members compare their keys. */
#include "config/conf_needs.h"
#include "config/conf_rollout.h"
#include "unit.h"
#include "workdir.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

START_TEST(only_a_file_that_no_user_can_change_is_trusted) {
        const struct attr file = {.mode = S_IFREG | 0644, .nlink = 1};
        const struct attr top = {.mode = S_IFDIR | 0755};
        const struct attr linked = {.mode = S_IFREG | 0644, .nlink = 2};
        const struct attr files[] = {{.mode = S_IFREG | 0664, .nlink = 1},
                                     {.mode = S_IFREG | 0646, .nlink = 1},
                                     {.mode = S_IFLNK | 0644, .nlink = 1},
                                     {.mode = S_IFREG | 0644, .nlink = 1, .uid = geteuid() + 1}};
        const struct attr tops[] = {{.mode = S_IFDIR | 0775},
                                    {.mode = S_IFDIR | 01757},
                                    {.mode = S_IFDIR | 0755, .uid = geteuid() + 1}};

        ck_assert_ptr_null(rollout_doubt(&file, &top, false));
        ck_assert_ptr_nonnull(rollout_doubt(&linked, &top, false));
        for (size_t i = 0; i < ARRAY_LEN(files); i++) {
                ck_assert_ptr_nonnull(rollout_doubt(&files[i], &top, false));
                ck_assert_ptr_nonnull(rollout_doubt(&files[i], &top, true));
        }
        for (size_t i = 0; i < ARRAY_LEN(tops); i++) {
                ck_assert_ptr_nonnull(rollout_doubt(&file, &tops[i], false));
                ck_assert_ptr_null(rollout_doubt(&linked, &tops[i], true));
        }
}
END_TEST

START_TEST(a_request_names_the_step_the_inode_and_the_text) {
        g_autofree char *request = rollout_request("step", 7, "abc");

        ck_assert_str_eq(request,
                         "step 7 ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}
END_TEST

START_TEST(the_digest_covers_the_whole_key_and_the_whole_text) {
        const char *text =
                "totem {\nversion: 2\ncluster_name: a\nconfig_version: 1\nsecauth: on\nkeyfile: key\n}\n"
                "nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 127.0.0.1\n}\n}\n";
        const uint8_t key[256] = {1, [255] = 2};
        cleanup_free struct conf *conf = NEW(struct conf);
        char reason[160] = "";

        workdir_enter();
        workdir_put("key", key, sizeof(key));
        ck_assert_msg(conf_parse(text, strlen(text), conf, reason, sizeof(reason)) == 0, "%s",
                      reason);
        g_autofree char *digest = conf_key_digest(conf);
        g_autofree char *expected =
                g_compute_hmac_for_string(G_CHECKSUM_SHA256, key, sizeof(key), text, -1);
        ck_assert_pstr_eq(digest, expected);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {only_a_file_that_no_user_can_change_is_trusted,
                                a_request_names_the_step_the_inode_and_the_text,
                                the_digest_covers_the_whole_key_and_the_whole_text};

        return suite_of("config.trust", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
