/* handover.c: the handed-over state: its golden file, and damaged copies of it. */
#include "fs/handover.h"
#include "fuse/handover.h"
#include "handover_rig.h"
#include "unit.h"

#include <glib.h>

#define VERSION_AT 8u

/* What tests/data/handover/make.py leaves in the tree. */
#define UNLINKED_INO 6u
#define UNLINKED_FH  6u

static GByteArray *contents(const char *path) {
        gchar *bytes = NULL;
        gsize len = 0;

        ck_assert(g_file_get_contents(path, &bytes, &len, NULL));
        return g_byte_array_new_take((guint8 *)bytes, len);
}

static GByteArray *golden(void) {
        return contents(unit_data("handover/v1"));
}

static errint_t error_of(const GByteArray *bytes, size_t len) {
        struct handover_rig *r = handover_rig_load(bytes->data, len);
        errint_t error = r->error;

        handover_rig_free(r);
        return error;
}

static void take_data(struct fs_reply *r, const struct iovec *iov, int n) {
        for (int i = 0; i < n; i++)
                enc_raw(r->ctx, iov[i].iov_base, iov[i].iov_len);
}

START_TEST(version_1_loads) {
        static const struct fs_reply_ops ops = {.data = take_data};
        g_autoptr(GByteArray) bytes = golden();
        struct handover_rig *r = handover_rig_load(bytes->data, bytes->len);
        CLEANUP(enc_done) struct enc read;

        ck_assert_msg(r->error == 0, "%s", r->fault.text);
        ck_assert_uint_eq(r->options.gather_time.number, 7000);
        ck_assert_uint_eq(r->process.timeout_ms, 30000);
        ck_assert(r->process.writable && r->machine.continuation.next_number > 1);
        ck_assert(fuse_edge_knows(r->edge, 2) && !fuse_edge_knows(r->edge, 999));
        enc_init(&read, KIB);
        fs_read(r->fs, UNLINKED_INO, UNLINKED_FH, 0, 8,
                &(struct fs_reply){.ops = &ops, .ctx = &read});
        ck_assert_uint_eq(read.len, 8);
        ck_assert_mem_eq(read.data, "unlinked", 8);
        handover_rig_free(r);
}
END_TEST

static void expect_section(const GByteArray *bytes, enum handover_tag tag, struct enc *saved) {
        CLEANUP(handover_done) struct handover h = {0};
        struct fault f;

        ck_assert_int_eq(handover_parse(bytes->data, bytes->len, &h, &f), 0);
        ck_assert_uint_eq(saved->len, dec_left(&h.sections[tag]));
        ck_assert_mem_eq(saved->data, h.sections[tag].p, saved->len);
        enc_reset(saved);
}

START_TEST(what_is_loaded_is_saved_alike) {
        g_autoptr(GByteArray) bytes = golden();
        struct handover_rig *r = handover_rig_load(bytes->data, bytes->len);
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, MIB);
        fuse_edge_save(r->edge, &e);
        expect_section(bytes, SECTION_MOUNT, &e);
        nodekeys_save(r->keys, &e);
        expect_section(bytes, SECTION_NODE_KEYS, &e);
        machine_record_encode(&r->machine, &e);
        expect_section(bytes, SECTION_MACHINE, &e);
        handover_rig_free(r);
}
END_TEST

START_TEST(writers_are_loaded_and_saved_alike) {
        g_autoptr(GByteArray) bytes = contents(unit_data("handover/v1-writers"));
        struct handover_rig *r = handover_rig_load(bytes->data, bytes->len);
        CLEANUP(enc_done) struct enc e;

        ck_assert_msg(r->error == 0, "%s", r->fault.text);
        ck_assert_int_eq(dec_finish(&r->state.sections[SECTION_WRITERS]), 0);
        enc_init(&e, MIB);
        fs_save_writers(r->fs, &e);
        ck_assert_uint_gt(e.len, 2);
        expect_section(bytes, SECTION_WRITERS, &e);
        handover_rig_free(r);
}
END_TEST

START_TEST(sockets_are_saved_by_link) {
        g_autoptr(GByteArray) bytes = contents(unit_data("handover/v1-sockets"));
        CLEANUP(fdlist_done) struct fdlist fds = {0};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, KIB);
        sockets_encode((const int[]){7, -1, 9, -1, -1, -1, -1, -1}, &e, &fds);
        expect_section(bytes, SECTION_SOCKETS, &e);
}
END_TEST

START_TEST(unknown_sections_are_skipped_and_versions_refused) {
        static const uint8_t section[] = {200, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 42};
        g_autoptr(GByteArray) bytes = golden();

        g_byte_array_append(bytes, section, sizeof(section));
        ck_assert_int_eq(error_of(bytes, bytes->len), 0);
        bytes->data[VERSION_AT] = HANDOVER_VERSION + 1;
        ck_assert_int_eq(error_of(bytes, bytes->len), -EPROTONOSUPPORT);
}
END_TEST

START_TEST(a_cut_state_is_refused) {
        g_autoptr(GByteArray) bytes = golden();

        for (size_t len = 0; len < bytes->len; len += 1 + (len / 50))
                ck_assert_int_lt(error_of(bytes, len), 0);
}
END_TEST

START_TEST(damaged_bytes_load_or_are_refused) {
        g_autoptr(GByteArray) bytes = contents(unit_data("handover/v1-writers"));
        unsigned refused = 0;
        uint64_t seed = 1;

        for (unsigned i = 0; i < 300; i++) {
                uint8_t *at = &bytes->data[next_random(&seed) % bytes->len];
                uint8_t was = *at;
                *at = (uint8_t)next_random(&seed);
                refused += error_of(bytes, bytes->len) < 0;
                *at = was;
        }
        ck_assert_uint_gt(refused, 0);
}
END_TEST

static Suite *handover_suite(void) {
        const TTest *tests[] = {version_1_loads,
                                what_is_loaded_is_saved_alike,
                                writers_are_loaded_and_saved_alike,
                                sockets_are_saved_by_link,
                                unknown_sections_are_skipped_and_versions_refused,
                                a_cut_state_is_refused,
                                damaged_bytes_load_or_are_refused};

        return suite_of("handover", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(handover_suite)
