/* test_target_record.c: the golden record of version 2. */
#include "rollout/target_record.h"
#include "unit.h"

#include <sys/stat.h>

START_TEST(the_golden_target_record_is_read_and_written) {
        g_autofree char *bytes = NULL;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        CLEANUP(enc_done) struct enc e = {0};
        TARGET_RECORD(record);
        gsize n = 0;

        ck_assert(g_file_get_contents(unit_data("target-record-v2"), &bytes, &n, NULL));
        ck_assert_int_eq(target_record_decode(bytes, n, &record), 0);
        const struct target_file *conf = g_tree_lookup(record.files, "/nonexistent/example/conf");
        const struct target_file *was = g_tree_lookup(record.found, "/nonexistent/example/conf");
        ck_assert_int_eq(blob_from_bytes("listen 80;\n", 11, &content), 0);
        const struct target_digest digest = target_digest_of(content);
        ck_assert(conf && target_digest_equal(&conf->digest, &digest));
        ck_assert_str_eq(conf->source, "/example/conf");
        ck_assert(conf->node.mode == (S_IFREG | 0640) && conf->node.gid == 1000 &&
                  conf->source_gid == 1000 && conf->named_owner && conf->merges);
        ck_assert(was && was->found == TARGET_REPLACED && was->node.mode == (S_IFREG | 0600));
        ck_assert_mem_eq(was->node.xattrs, "\11user.note\1x", 12);
        enc_init(&e, TARGET_BYTES_MAX);
        target_record_encode(&record, &e);
        ck_assert_uint_eq(e.len, n);
        ck_assert_mem_eq(e.data, bytes, n);
}
END_TEST

static Suite *target_record_suite(void) {
        const TTest *const tests[] = {the_golden_target_record_is_read_and_written};

        return suite_of("target_record", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(target_record_suite)
