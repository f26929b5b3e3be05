/* holder_file.c: the list of lock holders in the run directory. */
#include "holder_file.h"
#include "unit.h"

#include <stdio.h>
#include <unistd.h>

#define SLOT 24u

struct scene {
        char dir[32];
        char path[64];
};

static struct scene scene_new(void) {
        struct scene s = {.dir = "/tmp/coterie-test.XXXXXX"};

        ck_assert_ptr_nonnull(mkdtemp(s.dir));
        (void)snprintf(s.path, sizeof(s.path), "%s/lock-holders", s.dir);
        return s;
}

/* Opens and closes the file, which that empties and so removes. */
static GArray *reopen(const struct scene *s, const char *boot_id) {
        GArray *alive = g_array_new(FALSE, FALSE, sizeof(struct fs_holder));

        holder_file_close(holder_file_open(s->dir, boot_id, alive));
        ck_assert_int_lt(access(s->path, F_OK), 0);
        return alive;
}

static void record_two(const struct scene *s) {
        struct holder_file *f = holder_file_open(s->dir, "boot", NULL);
        unsigned released = holder_file_record(f, 0, &(struct fs_holder){5, getpid(), 0});

        (void)holder_file_record(f, 0, &(struct fs_holder){6, INT32_MAX, getpid()});
        (void)holder_file_record(f, released, NULL);
        holder_file_close(f);
}

START_TEST(only_living_holders_of_this_boot_come_back) {
        struct scene s = scene_new();

        record_two(&s);
        g_autoptr(GArray) alive = reopen(&s, "boot");
        ck_assert_uint_eq(alive->len, 1);
        ck_assert_uint_eq(g_array_index(alive, struct fs_holder, 0).ino, 6);
        ck_assert_int_eq(g_array_index(alive, struct fs_holder, 0).locker, getpid());
        record_two(&s);
        g_autoptr(GArray) rebooted = reopen(&s, "another boot");
        ck_assert_uint_eq(rebooted->len, 0);
        ck_assert_int_eq(rmdir(s.dir), 0);
}
END_TEST

/* The golden file lists process 1 as of the end of time, and a reused id as of the boot. */
START_TEST(version_1_is_read_whole_or_damaged) {
        struct scene s = scene_new();
        g_autofree char *bytes = NULL;
        gsize len = 0;
        uint64_t seed = 1;

        ck_assert(g_file_get_contents(unit_data("lock-holders-v1"), &bytes, &len, NULL));
        le_put((uint8_t *)bytes + (size_t)2 * SLOT + 16, (uint32_t)getpid(), 4);
        for (unsigned round = 0; round < 50; round++) {
                ck_assert(g_file_set_contents_full(s.path, bytes, (gssize)len, 0, 0600, NULL));
                g_autoptr(GArray) alive = reopen(&s, "boot");
                ck_assert_uint_le(alive->len, 4);
                if (round == 0)
                        ck_assert(alive->len == 1 &&
                                  g_array_index(alive, struct fs_holder, 0).ino == 7);
                bytes[SLOT + next_random(&seed) % (len - SLOT)] = (char)next_random(&seed);
        }
        ck_assert_int_eq(rmdir(s.dir), 0);
}
END_TEST

/* The golden file lists process 1 twice, and between the two a process that does not exist. */
START_TEST(ranges_are_read_whole_or_damaged) {
        struct scene s = scene_new();
        g_autofree char *bytes = NULL;
        gsize len = 0;
        uint64_t seed = 1;

        ck_assert(g_file_get_contents(unit_data("lock-holders-v1-ranges"), &bytes, &len, NULL));
        for (unsigned round = 0; round < 50; round++) {
                ck_assert(g_file_set_contents_full(s.path, bytes, (gssize)len, 0, 0600, NULL));
                g_autoptr(GArray) alive = reopen(&s, "boot");
                const struct fs_holder *h = (const void *)alive->data;
                for (guint i = 0; i < alive->len; i++)
                        ck_assert_uint_le(h[i].start, h[i].end);
                if (round == 0) {
                        ck_assert_uint_eq(alive->len, 2);
                        ck_assert(h[0].has_range && !h[0].flock && h[0].exclusive);
                        ck_assert(h[0].ino == 7 && h[0].start == 10 && h[0].end == 99);
                        ck_assert(h[1].ino == 9 && h[1].flock && !h[1].exclusive);
                }
                const size_t at = SLOT + (next_random(&seed) % (len - SLOT));
                bytes[at] = (char)next_random(&seed);
        }
        ck_assert_int_eq(rmdir(s.dir), 0);
}
END_TEST

static Suite *holder_file_suite(void) {
        const TTest *tests[] = {only_living_holders_of_this_boot_come_back,
                                version_1_is_read_whole_or_damaged,
                                ranges_are_read_whole_or_damaged};

        return suite_of("holder_file", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(holder_file_suite)
