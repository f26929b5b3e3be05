/* An answer that is written late must not bring back what a change has replaced meanwhile; and until the kernel was told of a change, what
 * it is shown is of one age. */
#include "fixture.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct fixture f;

static void setup(void) {
        fixture_start(&f, NULL);
}
static void teardown(void) {
        fixture_stop(&f);
}

/* One reply of a worker can be delayed between being built and being written: this stands in front of libfuse's. It is told by its size:
 * an entry has 128 bytes, attributes have fewer, listings more. */
enum { DELAY_ENTRY_MIN = 128, DELAY_ENTRY_MAX = 128, DELAY_LISTING_MIN = 200, DELAY_LISTING_MAX = 1 << 20 };
static _Atomic size_t delay_min = SIZE_MAX, delay_max;
static _Atomic int delayed;
static int (*real_reply)(fuse_req_t, const char *, size_t);
static void find_real_reply(void) {
        *(void **)&real_reply = dlsym(RTLD_NEXT, "fuse_reply_buf");
}
int fuse_reply_buf(fuse_req_t req, const char *buf, size_t size) {
        static pthread_once_t once = PTHREAD_ONCE_INIT; /* workers are many */
        (void)pthread_once(&once, find_real_reply);
        if (size >= atomic_load(&delay_min) && size <= atomic_load(&delay_max)) {
                atomic_store(&delay_min, SIZE_MAX);
                atomic_store(&delayed, 1);
                while (atomic_load(&delayed) == 1)
                        usleep(100);
        }
        return real_reply(req, buf, size);
}

static void delay(size_t min, size_t max) {
        atomic_store(&delay_max, max);
        atomic_store(&delay_min, min);
}

static void wait_delayed(void) {
        while (atomic_load(&delayed) != 1)
                usleep(100);
}

/* The reply of a LOOKUP is built, the inode changes and is notified (which the kernel ignores: it does not know the inode yet),
 * the reply is written: stale for ever, if nothing is done. */
START_TEST(a_late_reply_does_not_go_stale) {
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "old");
        delay(DELAY_ENTRY_MIN, DELAY_ENTRY_MAX);
        pid_t client = SH("exec stat \"$1/a\" > /dev/null", "sh", f.mountpoint);
        wait_delayed();
        const char *text = "new and longer";
        uint64_t seq = fixture_remote_write_async(&f, ino, text);
        ck_assert(!fixture_wait_clear(&f, seq, 100)); /* not before the reply that may be stale has been written and looked at */
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, "a"), &st), 0);
        ck_assert_int_eq(st.st_size, (off_t)strlen(text));
        fixture_expect(&f, "a", text);
}
END_TEST

/* A process looks just when the past of a content is about to be dropped, and its answer is built and not yet counted. These stand in front
 * of ours (CMakeLists.txt). */
bool __real_fs_told(struct fs *fs, uint64_t ino, uint64_t seq, bool last);
bool __wrap_fs_told(struct fs *fs, uint64_t ino, uint64_t seq, bool last);
void __real_notify_known(struct notify *n, uint64_t ino);
void __wrap_notify_known(struct notify *n, uint64_t ino);
static _Atomic bool look_first, hold_answer;
static pid_t looker;
bool __wrap_fs_told(struct fs *fs, uint64_t ino, uint64_t seq, bool last) {
        if (atomic_exchange(&look_first, false)) {
                atomic_store(&hold_answer, true);
                looker = SH("exec stat \"$1/a\" > /dev/null", "sh", f.mountpoint);
                wait_delayed();
        }
        return __real_fs_told(fs, ino, seq, last);
}
void __wrap_notify_known(struct notify *n, uint64_t ino) {
        if (atomic_exchange(&hold_answer, false)) {
                atomic_store(&delayed, 1);
                while (atomic_load(&delayed) == 1)
                        usleep(100);
        }
        __real_notify_known(n, ino);
}

/* The kernel forgets an inode when its content has just been changed, so that there seems to be nothing to notify, and asks for it again.
 */
START_TEST(an_inode_that_is_found_again_does_not_go_stale) {
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "old");
        f.knows_all = true;
        atomic_store(&look_first, true);
        uint64_t seq = fixture_remote_write_async(&f, ino, "new and longer");
        ck_assert(!fixture_wait_clear(&f, seq, 100)); /* not before that answer has been written and looked at */
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(looker, HANGS_MS), 0);
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, "a"), &st), 0);
        ck_assert_int_eq(st.st_size, 14);
        fixture_expect(&f, "a", "new and longer");
}
END_TEST

static void *replace_a(void *unused) {
        uint64_t seq = 0;
        struct op op = {.kind = OP_RENAME,
                        .rename = {.parent = INO_ROOT, .name = op_name_of("b"), .new_parent = INO_ROOT, .new_name = op_name_of("a")}};
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        return unused;
}

/* The file is replaced between the lookup that found it and the open. */
START_TEST(a_file_that_was_found_can_be_opened) {
        pthread_t other_node;
        fixture_remote_write(&f, fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644), "old");
        fixture_remote_write(&f, fixture_remote_create(&f, INO_ROOT, "b", S_IFREG | 0644), "new");
        atomic_store(&hold_answer, true);
        pid_t reader = SH("[ \"$(cat \"$1/a\")\" = old ]", "sh", f.mountpoint);
        wait_delayed();
        ck_assert_int_eq(pthread_create(&other_node, NULL, replace_a, NULL), 0);
        usleep(50000); /* it would be done by now, if it could pass the lookup */
        atomic_store(&delayed, 2);
        ck_assert_int_eq(pthread_join(other_node, NULL), 0);
        ck_assert_int_eq(fixture_wait_exit(reader, HANGS_MS), 0);
}
END_TEST

START_TEST(a_late_listing_does_not_go_stale) {
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755), seq = 0;
        for (int i = 0; i < 3; i++)
                fixture_remote_create(&f, d, (const char *[]){"x", "y", "z"}[i], S_IFREG | 0644);
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, "d"), &st), 0);
        delay(DELAY_LISTING_MIN, DELAY_LISTING_MAX);
        pid_t client = SH("exec ls -f \"$1/d\" > /dev/null", "sh", f.mountpoint);
        wait_delayed();
        struct op op = {.kind = OP_CREATE, .create = {.parent = d, .name = op_name_of("late"), .mode = S_IFREG | 0644}};
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        (void)fixture_wait_clear(&f, seq, 50);
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert(fixture_listed(fixture_path(&f, "d"), "late", NULL));
}
END_TEST

START_TEST(late_attributes_of_a_listing_do_not_go_stale) {
        uint64_t d = fixture_remote_create(&f, INO_ROOT, "d", S_IFDIR | 0755), seq = 0;
        uint64_t x = fixture_remote_create(&f, d, "x", S_IFREG | 0644);
        fixture_remote_create(&f, d, "y", S_IFREG | 0644);
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, "d"), &st), 0);
        delay(DELAY_LISTING_MIN, DELAY_LISTING_MAX);
        pid_t client = SH("exec ls -l \"$1/d\" > /dev/null", "sh", f.mountpoint);
        wait_delayed();
        struct op op = {.kind = OP_SETATTR, .setattr = {.ino = x, .mask = SETATTR_MODE, .mode = 0600}};
        ck_assert_int_eq(fixture_remote_async(&f, &op, &seq).error, 0);
        ck_assert(!fixture_wait_clear(&f, seq, 50));
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(stat(fixture_path(&f, "d/x"), &st), 0);
        ck_assert_uint_eq(st.st_mode & 07777, 0600);
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert_int_eq(stat(fixture_path(&f, "d/x"), &st), 0);
        ck_assert_uint_eq(st.st_mode & 07777, 0600);
}
END_TEST

/* While the kernel has not been told of a change it goes by the old size: what it is given must be as old, in every part. */
START_TEST(a_change_is_seen_whole_or_not_at_all) {
        struct statx sx;
        char got[16] = "";
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "1.107");
        fixture_remote_create(&f, INO_ROOT, "b", S_IFREG | 0644);
        int fd = open(fixture_path(&f, "a"), O_RDONLY);
        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(statx(fd, "", AT_EMPTY_PATH, STATX_SIZE, &sx), 0);
        delay(DELAY_ENTRY_MIN, DELAY_ENTRY_MAX); /* what notifications wait behind */
        pid_t client = SH("exec stat \"$1/b\" > /dev/null", "sh", f.mountpoint);
        wait_delayed();
        uint64_t seq = fixture_remote_write_async(&f, ino, "2.1070");
        uint64_t reads = fixture_metric(&f, METRIC_READS);
        ck_assert_int_eq(pread(fd, got, sizeof(got) - 1, 0), 5);
        ck_assert_str_eq(got, "1.107");
        ck_assert_uint_eq(fixture_metric(&f, METRIC_READS), reads + 1);
        ck_assert_int_eq(statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &sx), 0);
        ck_assert_uint_eq(sx.stx_size, 5);
        ck_assert(!fixture_wait_clear(&f, seq, 0));
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert_int_eq(pread(fd, got, sizeof(got) - 1, 0), 6);
        ck_assert_str_eq(got, "2.1070");
        ck_assert_int_eq(fstat(fd, &(struct stat){0}), 0);
        close(fd);
}
END_TEST

/* What was written here is seen here at once, whatever else the kernel has yet to be told. */
START_TEST(own_writes_are_seen_before_a_change_is_told) {
        struct stat st;
        char got[16] = "";
        uint64_t ino = fixture_remote_create(&f, INO_ROOT, "a", S_IFREG | 0644);
        fixture_remote_write(&f, ino, "aaaaa");
        fixture_remote_create(&f, INO_ROOT, "b", S_IFREG | 0644);
        int fd = open(fixture_path(&f, "a"), O_RDWR);
        ck_assert_int_ge(fd, 0);
        delay(DELAY_ENTRY_MIN, DELAY_ENTRY_MAX);
        pid_t client = SH("exec stat \"$1/b\" > /dev/null", "sh", f.mountpoint);
        wait_delayed();
        uint64_t seq = fixture_remote_write_async(&f, ino, "bbbbbb");
        ck_assert_int_eq(pwrite(fd, "ccccccc", 7, 0), 7);
        ck_assert_int_eq(pread(fd, got, sizeof(got) - 1, 0), 7);
        ck_assert_str_eq(got, "ccccccc");
        ck_assert_int_eq(fsync(fd), 0);
        ck_assert_int_eq(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
        ck_assert_int_eq(pread(fd, got, sizeof(got) - 1, 0), 7);
        ck_assert_str_eq(got, "ccccccc");
        atomic_store(&delayed, 2);
        ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
        ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        ck_assert_int_eq(pread(fd, got, sizeof(got) - 1, 0), 7);
        ck_assert_str_eq(got, "ccccccc");
        ck_assert_int_eq(fstat(fd, &st), 0);
        ck_assert_int_eq(st.st_size, 7);
        close(fd);
}
END_TEST

/* A client that has its answer, but no processor to put it into the kernel's caches. */
static pid_t starved_client(const char *name, uint64_t *ret_ino) {
        *ret_ino = fixture_remote_create(&f, INO_ROOT, name, S_IFREG | 0644);
        fixture_remote_write(&f, *ret_ino, "old");
        atomic_store(&delayed, 0);
        delay(DELAY_ENTRY_MIN, DELAY_ENTRY_MAX);
        pid_t client = SH("exec taskset -c 0 stat \"$1/$2\" > /dev/null", "sh", f.mountpoint, name);
        wait_delayed();
        fixture_hog(&f);
        atomic_store(&delayed, 2);
        return client;
}

static void expect_new(const char *name) {
        struct stat st;
        ck_assert_int_eq(stat(fixture_path(&f, name), &st), 0);
        ck_assert_int_eq(st.st_size, 14);
        fixture_expect(&f, name, "new and longer");
}

/* It is waited for, as long as it takes, so that nothing else has to be asked for again: until patience ends. */
START_TEST(a_client_without_a_processor_is_waited_for) {
        if (!fixture_can_hog())
                return; /* nobody else could run either */
        unsigned starved = 0;
        char name[16];
        for (unsigned i = 0; i < 10 && starved < 2; i++) {
                uint64_t ino = 0;
                (void)snprintf(name, sizeof(name), "a%u", i);
                pid_t client = starved_client(name, &ino);
                uint64_t seq = fixture_remote_write_async(&f, ino, "new and longer");
                starved += !fixture_wait_clear(&f, seq, 100); /* else the scheduler let it run */
                fixture_hog_no_more(&f);
                ck_assert(fixture_wait_clear(&f, seq, HANGS_MS));
                ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
                expect_new(name);
        }
        (void)fixture_no_pauses(&f);
}
END_TEST

/* Whether the client was kept from running until the change was clear. */
static bool starve_for_long(const char *name) {
        uint64_t ino = 0;
        pid_t client = starved_client(name, &ino);
        fixture_remote_write(&f, ino, "new and longer");
        bool starved = fixture_wait_exit(client, 0) == -1;
        fixture_hog_no_more(&f);
        if (starved)
                ck_assert_int_eq(fixture_wait_exit(client, HANGS_MS), 0);
        expect_new(name);
        return starved;
}

/* The answer is written, but the process that asked does not get to run and to put it into the caches; meanwhile a change passes. */
START_TEST(a_client_without_a_processor_does_not_go_stale) {
        if (!fixture_can_hog())
                return;
        unsigned starved = 0;
        char name[16];
        for (unsigned i = 0; i < 10 && starved < 2; i++) {
                (void)snprintf(name, sizeof(name), "a%u", i);
                starved += starve_for_long(name);
        }
        if (starved > 0)
                ck_assert_uint_ge(fixture_metric(&f, METRIC_LOOKUP_PAUSES), 1);
}
END_TEST

Suite *suite_late(void) {
        Suite *s = suite_create("late");
        TCase *c = tcase_create("late");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, a_late_reply_does_not_go_stale);
        tcase_add_test(c, an_inode_that_is_found_again_does_not_go_stale);
        tcase_add_test(c, a_file_that_was_found_can_be_opened);
        tcase_add_test(c, a_late_listing_does_not_go_stale);
        tcase_add_test(c, late_attributes_of_a_listing_do_not_go_stale);
        tcase_add_test(c, a_change_is_seen_whole_or_not_at_all);
        tcase_add_test(c, own_writes_are_seen_before_a_change_is_told);
        tcase_add_test(c, a_client_without_a_processor_is_waited_for);
        tcase_add_test(c, a_client_without_a_processor_does_not_go_stale);
        suite_add_tcase(s, c);
        return s;
}
