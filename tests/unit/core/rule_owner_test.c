/* rule_owner_test.c: only root and a file's owner can move it to where a rule gives it away. */
#include "helper.h"
#include "unit.h"

#include "core/rule.h"

enum { OWNER = 1000, STRANGER };

static const struct {
        uint32_t uid;
        int result;
} callers[] = {{0, 0}, {OWNER, 0}, {STRANGER, -EXDEV}};

static void begin(struct fixture *f) {
        const char *text = "mode /given owner=7";
        char xattr[RULE_XATTR_MAX];
        struct op op = rule_op("r", xattr, text, strlen(text), 0);

        fixture_begin(f);
        ck_assert_int_eq(run(f, &op), 0);
}

START_TEST(who_may_rename_a_file_into_a_rule) {
        for (size_t i = 0; i < ARRAY_LEN(callers); i++) {
                struct op create = {.kind = OP_CREATE,
                                    .create = {.parent = INO_ROOT,
                                               .name = name_of("a"),
                                               .mode = S_IFREG,
                                               .uid = OWNER}};
                struct op move = {
                        .kind = OP_RENAME,
                        .caller.uid = callers[i].uid,
                        .rename = {INO_ROOT, name_of("a"), INO_ROOT, name_of("given"), 0}};
                struct fixture f;
                begin(&f);
                ck_assert_int_eq(run(&f, &create), 0);
                ck_assert_int_eq(run(&f, &move), callers[i].result);
                fixture_done(&f);
        }
}
END_TEST

START_TEST(who_may_rename_a_temporary_file_into_a_rule) {
        for (size_t i = 0; i < ARRAY_LEN(callers); i++) {
                struct op move = {.kind = OP_ADOPT,
                                  .caller.uid = callers[i].uid,
                                  .adopt = {.parent = INO_ROOT,
                                            .name = name_of("given"),
                                            .attr = {.mode = S_IFREG, .uid = OWNER},
                                            .how = ADOPT_RENAME,
                                            .from_parent = INO_ROOT,
                                            .from = name_of("a.tmp")}};
                struct fixture f;
                begin(&f);
                move.adopt.ino = make(&f, INO_ROOT, "gone", S_IFREG); /* for an unused number */
                ck_assert_int_eq(do_unlink(&f, INO_ROOT, "gone"), 0);
                ck_assert_int_eq(run(&f, &move), callers[i].result);
                fixture_done(&f);
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {who_may_rename_a_file_into_a_rule,
                                who_may_rename_a_temporary_file_into_a_rule};

        return suite_of("core.rule_owner", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
