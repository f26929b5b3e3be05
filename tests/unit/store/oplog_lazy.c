/* oplog_lazy.c: the bytes of the lazy file. tests/fault/store_lazy.c tests what it is for. */
#include "oplog/oplog_lazy.h"
#include "simdisk.h"
#include "unit.h"

#include <glib.h>

START_TEST(the_lazy_file_is_as_in_version_1) {
        CLEANUP(simdisk_freep) struct simdisk *d = simdisk_new(NULL);
        const struct oplog_config config = {.path = "/log",
                                            .lazy_path = "/lazy",
                                            .size = OPLOG_SIZE_MIN,
                                            .disk = simdisk_disk(d)};
        struct oplog_record r = {
                .kind = OPLOG_OP, .pos = {1, 1}, .head = "head", .head_len = 4, .lazy = true};
        g_autofree char *golden = NULL;
        struct oplog *l = NULL;
        uint64_t size = 0;
        size_t n = 0;

        ck_assert(g_file_get_contents(unit_data("oplog/lazy-v1"), &golden, &n, NULL));
        ck_assert_int_eq(oplog_open(&config, true, &l), 0);
        oplog_start(l, 0, 1, 0, 0);
        ck_assert_int_eq(oplog_append(l, &r), 0);
        ck_assert_int_eq(oplog_write_out(l, NULL), 0);
        oplog_close(l);
        cleanup_free void *found = xmalloc(n);
        ck_assert_int_eq(simdisk_file_size(d, "/lazy", &size), 0);
        ck_assert_uint_eq(size, n);
        ck_assert_int_eq(simdisk_peek(d, "/lazy", 0, found, n), 0);
        ck_assert_mem_eq(found, golden, n);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {the_lazy_file_is_as_in_version_1};

        return suite_of("oplog_lazy", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
