/* rights.c: which requests need root, and which tokens are valid. */
#include "profile_rig.h"
#include "unit.h"

#include "stored.h"

#define GUEST "nodes/alder/lxc/100.conf"

static struct profile_rig rig;

static errint_t ask(bool is_root, int32_t id, const void *body, size_t len) {
        CLEANUP(enc_done) struct enc out;

        enc_init(&out, MIB);
        return service_answer(&rig.service, (struct service_client){.is_root = is_root}, id, body,
                              len, &out);
}

static errint_t ask_text(bool is_root, int32_t id, const char *text) {
        return ask(is_root, id, text, strlen(text) + 1);
}

static void make_private(const char *path) {
        struct tree *tree = shared_state_write(rig.service.state)->tree;
        CLEANUP(change_set_done) struct change_set changes;
        struct op_result result;
        struct attr a;

        change_set_init(&changes);
        ck_assert(stored_find(tree, path, &a));
        const struct op op = {.kind = OP_SETATTR,
                              .setattr = {.ino = a.ino, .mask = SETATTR_MODE, .mode = 0600}};
        ck_assert_int_eq(tree_apply(tree, &op, 1, &changes, &result), 0);
        shared_state_done_write(rig.service.state);
}

START_TEST(only_root_reads_private_files) {
        const char *paths[] = {"priv/token.cfg", "//priv//token.cfg", "priv/absent",
                               "nodes/birch/priv/absent", GUEST};

        profile_rig_init(&rig, "a", 1);
        ck_assert_int_eq(ask_text(false, REQUEST_GET_FILE, GUEST), 0);
        make_private(GUEST);
        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                ck_assert_int_eq(ask_text(false, REQUEST_GET_FILE, paths[i]), -EPERM);
                ck_assert_int_eq(ask_text(true, REQUEST_GET_FILE, paths[i]),
                                 strstr(paths[i], "absent") ? -ENOENT : 0);
        }
        profile_rig_done(&rig);
}
END_TEST

START_TEST(only_root_writes_status_and_log) {
        const char status[300] = "key", entry[] = "\6\5\4user\0tag\0text";

        profile_rig_init(&rig, "a", 1);
        ck_assert_int_eq(ask(false, REQUEST_SET_STATUS, status, sizeof(status)), -EPERM);
        ck_assert_int_eq(ask(true, REQUEST_SET_STATUS, status, sizeof(status)), 0);
        ck_assert_int_eq(ask(false, REQUEST_LOG, entry, sizeof(entry)), -EPERM);
        ck_assert_int_eq(ask(true, REQUEST_LOG, entry, sizeof(entry)), 0);
        profile_rig_done(&rig);
}
END_TEST

START_TEST(each_byte_of_a_token_counts) {
        profile_rig_init(&rig, "a", 1);
        ck_assert_int_eq(ask_text(false, REQUEST_TOKEN, RIG_SECRET), 0);
        ck_assert_int_eq(ask_text(false, REQUEST_TOKEN, RIG_SECRET "0"), -ENOENT);
        for (size_t i = 0; i < strlen(RIG_SECRET); i++) {
                char token[] = RIG_SECRET;
                token[i] ^= 1;
                ck_assert_int_eq(ask_text(false, REQUEST_TOKEN, token), -ENOENT);
                token[i] = '\0';
                ck_assert_int_lt(ask_text(false, REQUEST_TOKEN, token), 0);
        }
        profile_rig_done(&rig);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {only_root_reads_private_files, only_root_writes_status_and_log,
                                each_byte_of_a_token_counts};

        return suite_of("profile.rights", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
