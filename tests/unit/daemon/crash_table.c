/* crash_table.c: the crash table against a model, its golden file, and damaged copies of that. */
#include "fs/crash.h"
#include "handover_rig.h"
#include "unit.h"

#include <glib.h>
#include <sys/resource.h>

#define VERSION_AT 8u
#define SLOTS      3000u

/* What tests/data/handover/make_crash.py leaves open. */
enum { FH_READER = 2, FH_WRITER, FH_LOCKER, FH_OTHER_READER, FH_UNLINKED };

static GByteArray *golden(void) {
        gchar *bytes = NULL;
        gsize len = 0;

        ck_assert(g_file_get_contents(unit_data("handover/crash-v1"), &bytes, &len, NULL));
        return g_byte_array_new_take((guint8 *)bytes, len);
}

static errint_t error_of(const GByteArray *bytes) {
        struct handover_rig *r = handover_rig_recover(bytes->data, bytes->len);
        errint_t error = r->error;

        handover_rig_free(r);
        return error;
}

START_TEST(version_1_loads) {
        g_autoptr(GByteArray) bytes = golden();
        struct handover_rig *r = handover_rig_recover(bytes->data, bytes->len);

        ck_assert_int_eq(r->error, 0);
        ck_assert(fuse_edge_knows(r->edge, 2) && !fuse_edge_knows(r->edge, 999));
        ck_assert_int_eq(fs_handle_error(r->fs, FH_READER), 0);
        ck_assert_int_eq(fs_handle_error(r->fs, FH_WRITER), -EIO);
        ck_assert_int_eq(fs_handle_error(r->fs, FH_LOCKER), -EIO);
        ck_assert_int_eq(fs_handle_error(r->fs, FH_UNLINKED), -ESTALE);
        handover_rig_free(r);
        bytes->data[VERSION_AT]++;
        ck_assert_int_eq(error_of(bytes), -EPROTONOSUPPORT);
}
END_TEST

START_TEST(damaged_bytes_load_or_are_refused) {
        g_autoptr(GByteArray) bytes = golden();
        unsigned refused = 0;
        uint64_t seed = 1;

        for (unsigned i = 0; i < 300; i++) {
                uint8_t *at = &bytes->data[next_random(&seed) % bytes->len];
                uint8_t was = *at;
                *at = (uint8_t)next_random(&seed);
                refused += error_of(bytes) < 0;
                *at = was;
        }
        ck_assert_uint_gt(refused, 0);
}
END_TEST

struct slot {
        struct crash_record *record;
        uint64_t value;
        size_t len;
};

static void expect_slots(const struct crash_table *t, const struct slot *slots, const char *text) {
        CLEANUP(crash_view_done) struct crash_view v = {0};
        struct crash_item item;
        size_t n = 0;

        ck_assert_int_eq(crash_view_open(crash_table_fd(t), &v), 0);
        for (size_t at = 0; crash_next(&v, CRASH_NAME, &at, &item); n++) {
                const struct slot *s = &slots[item.words[0]];
                ck_assert(s->record && item.words[1] == s->value && item.words[2] == 0 &&
                          item.len == s->len && memcmp(item.text, text, s->len) == 0);
        }
        for (size_t i = 0; i < SLOTS; i++)
                n -= slots[i].record != NULL;
        ck_assert(n == 0 && !v.incomplete);
}

START_TEST(a_reader_sees_the_records_that_exist) {
        g_autofree struct slot *slots = g_new0(struct slot, SLOTS);
        g_autofree char *text = g_strnfill(700, 'x');
        struct crash_table *t = NULL;
        uint64_t seed = 7;

        ck_assert_int_eq(crash_table_new(&t), 0);
        for (unsigned step = 1; step <= 30000; step++) {
                uint64_t index = next_random(&seed) % SLOTS;
                struct slot *s = &slots[index];
                s->value = next_random(&seed);
                if (!s->record) {
                        s->len = s->value % strlen(text);
                        s->record =
                                crash_add(t, CRASH_NAME, 2,
                                          &(struct crash_item){{index, s->value}, text, s->len});
                } else if (step % 2) {
                        crash_set(s->record, 1, s->value);
                } else {
                        crash_remove(t, steal_pointer(&s->record));
                }
                if (step % 5000 == 0)
                        expect_slots(t, slots, text);
        }
        crash_table_free(t);
}
END_TEST

START_TEST(a_table_that_cannot_grow_says_so) {
        CLEANUP(crash_view_done) struct crash_view v = {0};
        struct crash_table *t = NULL;
        struct rlimit before;

        ck_assert_int_eq(crash_table_new(&t), 0);
        ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &before), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){MIB, before.rlim_max}), 0);
        while (crash_add(t, CRASH_INODE, 2, &(struct crash_item){0}))
                ;
        ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
        ck_assert_int_eq(crash_view_open(crash_table_fd(t), &v), 0);
        ck_assert(v.incomplete);
        crash_table_free(t);
}
END_TEST

static Suite *crash_table_suite(void) {
        const TTest *tests[] = {version_1_loads, damaged_bytes_load_or_are_refused,
                                a_reader_sees_the_records_that_exist,
                                a_table_that_cannot_grow_says_so};

        return suite_of("crash_table", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(crash_table_suite)
