/* The kernel discards a reply that an invalidation has overtaken, and then reads by the size that
 * it has. So it gets a larger size without asking, and no invalidation that it does not need. */
#include "fixture.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static struct fixture f;
static uint64_t ino;
static int fd;

static void setup(void) {
        fixture_start(&f, NULL);
        ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "on\n");
        fd = open(fixture_path(&f, "a"), O_RDONLY);
        ck_assert_int_ge(fd, 0);
}

static void teardown(void) {
        close(fd);
        fixture_stop(&f);
}

static struct statx attributes(int flags) {
        struct statx st;
        ck_assert_int_eq(statx(fd, "", AT_EMPTY_PATH | flags, STATX_BASIC_STATS, &st), 0);
        return st;
}

/* Returns how many notifications it took. */
static uint64_t remote_touch(int64_t seconds) {
        uint64_t before = fixture_metric(&f, METRIC_INVALIDATIONS);
        struct op op = {.kind = OP_SETATTR,
                        .setattr = {.ino = ino, .mask = SETATTR_MTIME, .mtime = {seconds}}};
        ck_assert_int_eq(fixture_remote(&f, &op).error, 0);
        return fixture_metric(&f, METRIC_INVALIDATIONS) - before;
}

/* A last byte that begins a page makes the kernel take that page for complete. */
START_TEST(growth_is_known_without_asking) {
        static const size_t sizes[] = {4, 4096, 4097, 4098, 8193, 20000};
        static char text[20001], got[sizeof(text)];
        for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
                memset(text, 'a' + (int)i, sizes[i]);
                fixture_remote_write(&f, ino, text);
                ck_assert_uint_eq(attributes(AT_STATX_DONT_SYNC).stx_size, sizes[i]);
                ck_assert_int_eq(pread(fd, got, sizeof(got), 0), (ssize_t)sizes[i]);
                ck_assert_mem_eq(got, text, sizes[i]);
        }
}
END_TEST

/* The byte could replace one that a local process has stored through a mapping. */
START_TEST(nothing_is_stored_beside_a_local_writer) {
        int writer = open(fixture_path(&f, "a"), O_RDWR);
        ck_assert_int_ge(writer, 0);
        fixture_remote_write(&f, ino, "off\n");
        ck_assert_uint_eq(attributes(AT_STATX_DONT_SYNC).stx_size, 3);
        ck_assert_uint_eq(attributes(0).stx_size, 4);
        close(writer);
}
END_TEST

START_TEST(expired_attributes_are_not_invalidated_again) {
        fixture_remote_write(&f, ino, "1");
        ck_assert_uint_eq(remote_touch(600), 0);
        ck_assert_int_eq(attributes(0).stx_mtime.tv_sec, 600);
        ck_assert_uint_eq(remote_touch(640), 1);
        ck_assert_uint_eq(remote_touch(660), 0);
        ck_assert_int_eq(attributes(0).stx_mtime.tv_sec, 660);
}
END_TEST

START_TEST(a_new_mode_brings_the_size_with_it) {
        struct op op = {.kind = OP_SETATTR,
                        .setattr = {.ino = ino, .mask = SETATTR_MODE, .mode = 0600}};
        fixture_remote_write(&f, ino, "1");
        ck_assert_int_eq(fixture_remote(&f, &op).error, 0);
        ck_assert_uint_eq(attributes(AT_STATX_DONT_SYNC).stx_mode & 07777, 0600);
        ck_assert_uint_eq(attributes(AT_STATX_DONT_SYNC).stx_size, 1);
}
END_TEST

static void ask_by_stat(void) {
        (void)attributes(0);
}

static void ask_by_listing(void) {
        fixture_remote_create(&f, INO_ROOT, "b", S_IFREG | 0644);
        ck_assert(fixture_listed(f.mountpoint, "a", NULL));
}

static void ask_by_chmod(void) {
        ck_assert_int_eq(fchmod(fd, 0604), 0);
}

static void ask_by_link(void) {
        ck_assert_int_eq(link(fixture_path(&f, "a"), fixture_path(&f, "b")), 0);
}

static void ask_for_the_acl(void) {
        ck_assert_int_eq(fgetxattr(fd, "system.posix_acl_access", NULL, 0), -1);
}

static void (*const questions[])(void) = {ask_by_stat, ask_by_listing, ask_by_chmod, ask_by_link,
                                          ask_for_the_acl};

START_TEST(every_answer_is_invalidated) {
        for (size_t i = 0; i < ARRAY_LEN(questions); i++) {
                (void)remote_touch(600);
                questions[i]();
                ck_assert_msg(remote_touch(640) >= 1, "after question %zu", i);
                ck_assert_int_eq(attributes(0).stx_mtime.tv_sec, 640);
                if (fixture_ino(&f, INO_ROOT, "b") != 0)
                        ck_assert_int_eq(fixture_remote_unlink(&f, INO_ROOT, "b").error, 0);
        }
}
END_TEST

Suite *suite_sizes(void) {
        Suite *s = suite_create("sizes");
        TCase *c = tcase_create("sizes");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, growth_is_known_without_asking);
        tcase_add_test(c, nothing_is_stored_beside_a_local_writer);
        tcase_add_test(c, expired_attributes_are_not_invalidated_again);
        tcase_add_test(c, a_new_mode_brings_the_size_with_it);
        tcase_add_test(c, every_answer_is_invalidated);
        suite_add_tcase(s, c);
        return s;
}
