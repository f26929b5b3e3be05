/* Another node creates the file between the kernel's lookup and its CREATE. The call must end as
 * if the file had been there before, and without a second try. */
#include "fixture.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define AS_USER "exec setpriv --reuid 1000 --regid 1000 --groups 50,60 "
#define NO_CAPS "exec setpriv --bounding-set -dac_override --inh-caps -dac_override "
#define APPEND  "sh -c 'printf new >>\"$0\"' \"$1/d/f\" 2>/dev/null"
#define REWRITE "sh -c 'printf new >\"$0\"' \"$1/d/f\" 2>/dev/null"

#define ACL_HEAD                 2, 0, 0, 0
#define ACL_ENTRY(tag, perm, id) tag, 0, perm, 0, (id) & 0xff, (id) >> 8, 0, 0
/* The owner and others may read and write, the group nothing; user 1000 and the mask as given. */
#define ACL_USER(perm, mask)                                                                       \
        {ACL_HEAD,           ACL_ENTRY(1, 6, 0),     ACL_ENTRY(2, perm, 1000),                     \
         ACL_ENTRY(4, 0, 0), ACL_ENTRY(16, mask, 0), ACL_ENTRY(32, 6, 0)}

static const struct race {
        const char *command;
        uint32_t uid, gid, mode;
        uint8_t acl[44];
        const char *result; /* "old": the call is refused */
} races[] = {
        {"exec " APPEND, 0, 0, 0644, {0}, "oldnew"},
        {"exec " REWRITE, 0, 0, 0644, {0}, "new"},
        {"exec " REWRITE, 7, 7, 0600, {0}, "new"},
        {NO_CAPS REWRITE, 7, 7, 0600, {0}, "old"},
        {AS_USER REWRITE, 1000, 0, 0600, {0}, "new"},
        {AS_USER REWRITE, 1000, 0, 0466, {0}, "old"},
        {AS_USER REWRITE, 0, 0, 0644, {0}, "old"},
        {AS_USER APPEND, 0, 60, 0660, {0}, "oldnew"},
        {AS_USER APPEND, 0, 60, 0646, {0}, "old"},
        {AS_USER APPEND, 0, 61, 0662, {0}, "oldnew"},
        {AS_USER APPEND, 0, 0, 0666, ACL_USER(6, 6), "oldnew"},
        {AS_USER APPEND, 0, 0, 0666, ACL_USER(4, 6), "old"},
        {AS_USER APPEND, 0, 0, 0646, ACL_USER(6, 4), "old"},
};

static struct fixture f;

static void setup(void) {
        fixture_start(&f, NULL);
}
static void teardown(void) {
        fixture_stop(&f);
}

START_TEST(the_existing_file_is_opened_if_permitted) {
        const struct race *r = &races[_i];
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0777);
        fixture_hold(&f);
        pid_t client = SH(r->command, "sh", f.mountpoint);
        fixture_wait_held(&f, 1);
        struct op create = {.kind = OP_CREATE,
                            .create = {.parent = d,
                                       .name = op_name_of("f"),
                                       .mode = S_IFREG | r->mode,
                                       .uid = r->uid,
                                       .gid = r->gid}};
        if (r->acl[0] != 0) {
                create.create.acl_access.data = r->acl;
                create.create.acl_access.len = sizeof(r->acl);
        }
        struct op_result made = fixture_remote(&f, &create);
        ck_assert_int_eq(made.error, 0);
        fixture_remote_write(&f, made.ino, "old");
        uint64_t opens = fixture_metric(&f, METRIC_OPENS);
        uint64_t lookups = fixture_metric(&f, METRIC_LOOKUPS);
        fixture_let_go(&f);
        int status = fixture_wait_exit(client, HANGS_MS);
        ck_assert_int_eq(status, strcmp(r->result, "old") == 0 ? 2 : 0);
        ck_assert_uint_eq(fixture_metric(&f, METRIC_OPENS), opens);
        ck_assert_uint_eq(fixture_metric(&f, METRIC_LOOKUPS), lookups);
        fixture_expect(&f, "d/f", r->result);
}
END_TEST

Suite *suite_create_race(void) {
        Suite *s = suite_create("create_race");
        TCase *c = tcase_create("create_race");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_loop_test(c, the_existing_file_is_opened_if_permitted, 0, (int)ARRAY_LEN(races));
        suite_add_tcase(s, c);
        return s;
}
