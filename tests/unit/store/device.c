/* device.c: store/device.h on a made-up /sys, since the kernel of a test may lack dm and md. */
#include "unit.h"
#include "workdir.h"

#include "store/device.h"

#include <glib.h>
#include <string.h>
#include <unistd.h>

static void put(const char *directory, const char *name, const char *text) {
        g_autofree char *path = g_build_filename(directory, name, nullptr);
        g_autofree char *parent = g_path_get_dirname(path);

        ck_assert_int_eq(g_mkdir_with_parents(parent, 0700), 0);
        workdir_put(path, text, strlen(text));
}

static void add(const char *directory, unsigned sectors, unsigned flushes) {
        g_autofree char *stat = g_strdup_printf("   1 2 3 4   5 6 %u 8 9 10 11 12 13 14 15 %u 17\n",
                                                sectors, flushes);

        put(directory, "stat", stat);
}

static void stack(const char *upper, const char *lower) {
        g_autofree char *target = g_canonicalize_filename(lower, nullptr);
        g_autofree char *slaves = g_build_filename(upper, "slaves", nullptr);
        g_autofree char *link = g_build_filename(slaves, strrchr(target, '/') + 1, nullptr);

        ck_assert_int_eq(g_mkdir_with_parents(slaves, 0700), 0);
        ck_assert_int_eq(symlink(target, link), 0);
}

/* dm-0 spans two partitions of sda. dm-1 lies on md0, a mirror of sda2 and sdb. */
static void make_sysfs(void) {
        workdir_enter();
        add("sda", 1000, 70);
        put("sda", "mq/0", "");
        add("sdb", 2000, 80);
        put("sdb", "mq/0", "");
        for (unsigned i = 1; i <= 3; i++) {
                g_autofree char *partition = g_strdup_printf("sda/sda%u", i);
                add(partition, i, 0);
                put(partition, "partition", "1\n");
        }
        add("dm-0", 10, 0);
        put("dm-0", "dm/name", "pve-root\n");
        stack("dm-0", "sda/sda1");
        stack("dm-0", "sda/sda3");
        add("md0", 20, 0);
        stack("md0", "sdb");
        stack("md0", "sda/sda2");
        add("dm-1", 30, 0);
        put("dm-1", "dm/name", "vg-data\n");
        stack("dm-1", "md0");
        add("zram0", 40, 0);
}

static const struct {
        const char *directory, *name, *disks;
        unsigned sectors, flushes; /* 0 flushes: unknown */
} cases[] = {
        {"sda", "/dev/sda", "", 1000, 70},
        {"sda/sda3", "/dev/sda3", "sda", 3, 70},
        {"dm-0", "/dev/mapper/pve-root", "sda", 10, 70},
        {"md0", "/dev/md0", "sda, sdb", 20, 0},
        {"dm-1", "/dev/mapper/vg-data", "sda, sdb", 30, 0},
        {"zram0", "/dev/zram0", "", 40, 0},
};

START_TEST(devices_are_named_and_counted) {
        struct device d;
        uint64_t bytes = 0, flushes = 0;

        make_sysfs();
        ck_assert_int_eq(device_describe(".", cases[_i].directory, &d), 0);
        ck_assert_str_eq(d.name, cases[_i].name);
        ck_assert_str_eq(d.disks, cases[_i].disks);
        ck_assert(device_read_bytes(d.bytes_at, &bytes));
        ck_assert_uint_eq(bytes, cases[_i].sectors * 512UL);
        ck_assert_int_eq(device_read_flushes(d.flushes_at, &flushes), cases[_i].flushes > 0);
        ck_assert_uint_eq(flushes, cases[_i].flushes);
}
END_TEST

START_TEST(one_device_does_not_stand_for_a_larger_btrfs) {
        struct device d;

        make_sysfs();
        put("fs/btrfs/one/devices", "sda1", "");
        put("fs/btrfs/two/devices", "sda2", "");
        put("fs/btrfs/two/devices", "sdb", "");
        ck_assert_int_eq(device_describe(".", "sda/sda1", &d), 0);
        ck_assert_int_eq(device_describe(".", "sdb", &d), -EMLINK);
        ck_assert_int_eq(device_describe(".", "sdc", &d), -ENODEV);
        ck_assert_int_eq(device_of("/proc", &d), -ENODEV);
}
END_TEST

START_TEST(an_old_kernel_counts_no_flushes) {
        uint64_t count;

        workdir_enter();
        put("sda", "stat", "1 2 3 4 5 6 7 8 9 10 11\n");
        ck_assert(device_read_bytes("sda", &count));
        ck_assert(!device_read_flushes("sda", &count));
}
END_TEST

static Suite *device_suite(void) {
        Suite *s = suite_create("device");
        TCase *t = tcase_create("device");

        tcase_add_loop_test(t, devices_are_named_and_counted, 0, ARRAY_LEN(cases));
        tcase_add_test(t, one_device_does_not_stand_for_a_larger_btrfs);
        tcase_add_test(t, an_old_kernel_counts_no_flushes);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(device_suite)
