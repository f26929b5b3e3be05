/* history_labels.c: for whom a version counts, and which of that user's queues it enters. */
#include "history/history_labels.h"
#include "store/history.h"
#include "unit.h"

enum { ROOT = 0, ALICE = 1000, BOB = 1001 };

static uint32_t user_of(uint32_t author, uint32_t owner) {
        const struct history_version version = {.caller.uid = author, .was.uid = owner};

        return queue_key_of(&version, 1).uid;
}

static enum queue_kind kind_of(uint64_t content_bytes, uint32_t xattr_bytes) {
        const struct history_version version = {.was.xattrs_len = xattr_bytes};

        return queue_key_of(&version, content_bytes).kind;
}

START_TEST(a_version_counts_for_its_author) {
        ck_assert_uint_eq(user_of(ALICE, ALICE), ALICE);
        ck_assert_uint_eq(user_of(ALICE, BOB), ALICE);
        ck_assert_uint_eq(user_of(ALICE, ROOT), ALICE);
}
END_TEST

/* Otherwise a user's files would push out root's own versions whenever root removes them. */
START_TEST(a_version_by_root_counts_for_the_owner) {
        ck_assert_uint_eq(user_of(ROOT, BOB), BOB);
        ck_assert_uint_eq(user_of(ROOT, ROOT), ROOT);
}
END_TEST

START_TEST(content_and_xattrs_together_choose_the_queue) {
        ck_assert_int_eq(kind_of(4 * KIB, 0), QUEUE_SMALL);
        ck_assert_int_eq(kind_of(4 * KIB, 1), QUEUE_MEDIUM);
        ck_assert_int_eq(kind_of(64 * KIB, 0), QUEUE_MEDIUM);
        ck_assert_int_eq(kind_of(64 * KIB, 1), QUEUE_LARGE);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {a_version_counts_for_its_author,
                                a_version_by_root_counts_for_the_owner,
                                content_and_xattrs_together_choose_the_queue};

        return suite_of("history_labels", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
