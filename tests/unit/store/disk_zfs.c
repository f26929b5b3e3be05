/* disk_zfs.c: the log's way of writing on ZFS, which works on any file. */
#include "disk/disk_zfs.h"
#include "unit.h"

#include <glib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PAGE   ((size_t)4096)
#define RECORD (32 * PAGE)
#define SIZE   (3 * RECORD)

static uint8_t model[SIZE], found[SIZE];

static int used_file(void) {
        int fd = memfd_create("log", MFD_CLOEXEC);
        memset(model, 'x', SIZE);
        ck_assert_int_eq(pwrite(fd, model, SIZE, 0), SIZE);
        return fd;
}

START_TEST(old_bytes_are_cleared_within_bounds) {
        static const struct {
                size_t page, unused_end, cleared_end; /* in pages */
        } cases[] = {{1, 96, 32},  {32, 96, 64}, {32, 49, 49}, {31, 96, 32},
                     {28, 96, 29}, {48, 49, 49}, {95, 96, 96}};
        cleanup_fd int fd = used_file();
        const size_t at = cases[_i].page * PAGE;

        memset(model + at, 0, (cases[_i].cleared_end * PAGE) - at);
        memset(model + at, 'n', 100);
        ck_assert(disk_zfs_write(fd, RECORD, model + at, PAGE, at, cases[_i].unused_end * PAGE));
        ck_assert_int_eq(pread(fd, found, SIZE, 0), SIZE);
        ck_assert_mem_eq(found, model, SIZE);
}
END_TEST

START_TEST(the_file_has_what_plain_writes_would_leave) {
        g_autoptr(GRand) generator = g_rand_new_with_seed(1);
        cleanup_fd int fd = used_file();

        for (size_t at = PAGE; at + (2 * PAGE) <= SIZE; at += PAGE) {
                for (int changes = 0; changes < 4; changes++) {
                        for (int i = 0; i < changes; i++)
                                model[at + (g_rand_int(generator) % (2 * PAGE))] ^= 'x';
                        ck_assert(disk_zfs_write(fd, RECORD, model + at, 2 * PAGE, at, SIZE));
                        ck_assert_int_eq(pread(fd, found, SIZE, 0), SIZE);
                        ck_assert_mem_eq(found, model, at + (2 * PAGE));
                }
        }
}
END_TEST

START_TEST(failures_are_left_to_a_plain_write) {
        cleanup_fd int fd = used_file();

        ck_assert_uint_eq(disk_zfs_record_size(fd), 0);
        ck_assert(!disk_zfs_write(fd, RECORD, model, PAGE, SIZE, 2 * SIZE));
        ck_assert(!disk_zfs_write(-1, RECORD, model, PAGE, 0, SIZE));
}
END_TEST

static Suite *disk_zfs_suite(void) {
        Suite *s = suite_create("disk_zfs");
        TCase *t = tcase_create("disk_zfs");
        tcase_add_loop_test(t, old_bytes_are_cleared_within_bounds, 0, 7);
        tcase_add_test(t, the_file_has_what_plain_writes_would_leave);
        tcase_add_test(t, failures_are_left_to_a_plain_write);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(disk_zfs_suite)
