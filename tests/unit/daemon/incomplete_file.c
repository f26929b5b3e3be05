/* incomplete_file.c: the list of incomplete files in the run directory. */
#include "incomplete_file.h"
#include "handover_rig.h"
#include "unit.h"

#include "../../../src/fs/write/incomplete.h"

#include <glib.h>
#include <unistd.h>

/* The golden file is of the boot "boot". Inode 2 is being written, and inodes
 * 3 and 99 have lost a write. Returns which of them are refused, as bits. */
static unsigned refused(const char *boot_id, bool restart, uint64_t damage) {
        g_autofree char *dir = g_dir_make_tmp("coterie-test.XXXXXX", NULL);
        g_autofree char *path = g_build_filename(dir, "incomplete-files", NULL);
        g_autofree char *bytes = NULL, *crashed = NULL;
        gsize len = 0;

        ck_assert(g_file_get_contents(unit_data("incomplete-files-v1"), &bytes, &len, NULL));
        if (damage != 0)
                bytes[damage % len] = (char)(damage >> 8);
        ck_assert(g_file_set_contents_full(path, bytes, (gssize)len, 0, 0600, NULL));
        ck_assert(g_file_get_contents(unit_data("handover/crash-v1"), &crashed, &len, NULL));
        struct handover_rig *r = handover_rig_recover(crashed, len);
        struct incomplete_file *f = incomplete_file_open(dir, boot_id);
        incomplete_file_inherit(f, r->fs, restart, false);
        unsigned bits = (incomplete_check(r->fs, 2) < 0 ? 1u : 0) |
                        (incomplete_check(r->fs, 3) < 0 ? 2u : 0) |
                        (incomplete_check(r->fs, 99) < 0 ? 4u : 0);
        handover_rig_free(r);
        incomplete_file_close(f);
        ck_assert_int_eq(rmdir(dir), 0);
        return bits;
}

START_TEST(version_1_counts_for_its_boot) {
        ck_assert_uint_eq(refused("boot", false, 0), 1 | 2);
        ck_assert_uint_eq(refused("boot", true, 0), 2 | 4);
        ck_assert_uint_eq(refused("another boot", false, 0), 0);
}
END_TEST

START_TEST(a_damaged_file_lists_no_missing_inode) {
        uint64_t seed = 1;

        for (unsigned round = 0; round < 30; round++)
                ck_assert_uint_lt(refused("boot", false, next_random(&seed)), 4);
}
END_TEST

/* The golden file has an unreported loss for any barrier, for inode 1, and for the incomplete
 * inode 3. */
START_TEST(unreported_losses_outlast_daemons) {
        g_autofree char *dir = g_dir_make_tmp("coterie-test.XXXXXX", NULL);
        g_autofree char *path = g_build_filename(dir, "incomplete-files", NULL);
        g_autofree char *bytes = NULL, *crashed = NULL;
        gsize len = 0;

        ck_assert(g_file_get_contents(unit_data("unreported-v1"), &bytes, &len, NULL));
        ck_assert(g_file_set_contents_full(path, bytes, (gssize)len, 0, 0600, NULL));
        ck_assert(g_file_get_contents(unit_data("handover/crash-v1"), &crashed, &len, NULL));
        struct handover_rig *r = handover_rig_recover(crashed, len);
        struct incomplete_file *f = incomplete_file_open(dir, "boot");
        incomplete_file_inherit(f, r->fs, false, false);
        ck_assert(fs_take_loss(r->fs, 2) && !fs_take_loss(r->fs, 2));
        ck_assert(fs_take_loss(r->fs, 1) && !fs_take_loss(r->fs, 1));
        ck_assert(fs_take_loss(r->fs, 3) && fs_take_loss(r->fs, 3));
        fs_forget_losses(r->fs);
        ck_assert(!fs_take_loss(r->fs, 3));
        handover_rig_free(r);
        incomplete_file_close(f);
        ck_assert_int_eq(rmdir(dir), 0);
}
END_TEST

static Suite *incomplete_file_suite(void) {
        const TTest *tests[] = {version_1_counts_for_its_boot, unreported_losses_outlast_daemons,
                                a_damaged_file_lists_no_missing_inode};

        return suite_of("incomplete_file", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(incomplete_file_suite)
