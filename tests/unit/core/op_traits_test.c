/* op_traits_test.c: pins the table of operation kinds, column by column. */
#include "core/op_traits.h"

#include "op/op_internal.h"
#include "unit.h"
#include <glib.h>

static void expect_kinds(enum op_trait trait, const char *expected) {
        g_autoptr(GString) names = g_string_new("");

        for (enum op_kind kind = 0; kind < OP_KIND_COUNT; kind++)
                if (op_kind_has(kind, trait))
                        g_string_append_printf(names, "%s%s", names->len ? " " : "",
                                               op_kind_text(kind));
        ck_assert_str_eq(names->str, expected);
}

#define LOCKS "lock unlock withdraw member-gone lease-take lease-keep lease-drop"

START_TEST(flags) {
        expect_kinds(OP_HAS_PAYLOAD, "write adopt txn");
        expect_kinds(OP_EDITS_INODE, "setattr write setxattr removexattr");
        expect_kinds(OP_ALLOCATES_INO, "create rename reserve-ino txn");
        expect_kinds(OP_EDITS_LOCKS, LOCKS);
        expect_kinds(OP_USES_BALLAST, "nothing unlink rmdir removexattr setting " LOCKS);
        expect_kinds(OP_KEPT_IF_LOST, "create link unlink rmdir rename setattr write "
                                      "setxattr removexattr adopt setting txn");
        expect_kinds(OP_SKIPS_KERNEL, "txn");
}
END_TEST

START_TEST(rows_are_consistent) {
        for (enum op_kind kind = 0; kind < OP_KIND_COUNT; kind++) {
                const struct op_traits *t = op_traits(kind);

                ck_assert_ptr_nonnull(t->name);
                for (enum op_kind other = 0; other < kind; other++)
                        ck_assert_str_ne(t->name, op_kind_text(other));
                /* A transaction compresses each content by itself. */
                ck_assert((op_kind_has(kind, OP_HAS_PAYLOAD) && kind != OP_TXN) ==
                          ((t->head_bits & HEAD_ZSTD) != 0));
                ck_assert_uint_le(t->n_paths, OP_TARGETS_MAX);
        }
        ck_assert_str_eq(op_kind_text(OP_KIND_COUNT), "unknown");
        ck_assert_uint_eq(op_traits(OP_KIND_COUNT)->flags, 0);
}
END_TEST

START_TEST(targets) {
        const struct op_name a = {"a", 1}, b = {"b", 1};
        const struct {
                const char *expected; /* inode and name of both targets */
                unsigned n_paths;
                struct op op;
        } cases[] = {
                {"2a0", 1, {OP_CREATE, .create = {.parent = 2, .name = a}}},
                {"32a", 2, {OP_LINK, .link = {.ino = 3, .parent = 2, .name = a}}},
                {"2a0", 1, {OP_UNLINK, .unlink = {.parent = 2, .name = a}}},
                {"2a0", 1, {OP_RMDIR, .rmdir = {.parent = 2, .name = a}}},
                {"2a4b", 2, {OP_RENAME, .rename = {2, a, 4, b}}},
                {"30", 1, {OP_SETATTR, .setattr = {.ino = 3}}},
                {"30", 1, {OP_WRITE, .write = {.ino = 3}}},
                {"30", 1, {OP_SETXATTR, .setxattr = {.ino = 3, .name = a}}},
                {"30", 1, {OP_REMOVEXATTR, .removexattr = {.ino = 3, .name = a}}},
                {"2a3", 1, {OP_ADOPT, .adopt = {.ino = 3, .parent = 2, .name = a}}},
                {"30", 0, {OP_LOCK, .lock = {.ino = 3}}},
                {"30", 0, {OP_UNLOCK, .unlock = {.ino = 3}}},
                {"00", 0, {OP_SETTING, .setting = {.name = a}}},
        };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                g_autoptr(GString) text = g_string_new("");

                for (unsigned j = 0; j < OP_TARGETS_MAX; j++) {
                        struct op_target t = op_target(&cases[i].op, j);
                        g_string_append_printf(text, "%d%s", (int)t.ino,
                                               t.name ? t.name->text : "");
                }
                ck_assert_str_eq(text->str, cases[i].expected);
                ck_assert_uint_eq(op_traits(cases[i].op.kind)->n_paths, cases[i].n_paths);
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {flags, rows_are_consistent, targets};
        return suite_of("op_traits", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
