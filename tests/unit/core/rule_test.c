/* rule_test.c: path rules in apply: patterns, locks, transactions and the stored form. */
#include "helper.h"

#include "core/rule.h"
#include "core/state.h"
#include "core/txn.h"

#define DIR_MODE  (S_IFDIR | 0755)
#define FILE_MODE (S_IFREG | 0644)

static int set_rule(struct fixture *f, const char *name, const char *text, uint32_t flags) {
        char xattr[RULE_XATTR_MAX];
        struct op op = rule_op(name, xattr, text, strlen(text), flags);

        return run(f, &op);
}

static const struct {
        const char *pattern, *name;
        bool matches;
} patterns[] = {
        {"a", "a", true},
        {"a", "ab", false},
        {"ab", "a", false},
        {"*", ".hidden", true},
        {"*.conf", ".conf", true},
        {"a*b*c", "abbcbc", true},
        {"a*b*c", "abbcb", false},
        {"??", "\xc3\xb6", true},
        {"[a-c][!0-9][x-]", "bz-", true},
        {"[a-c][!0-9]", "b5", false},
        {"[\\]]", "]", true},
        {"a\\x20\\*", "a *", true},
        {"a\\*", "ab", false},
        {"x{,a,b*}y", "xy", true},
        {"x{,a,b*}y", "xbcy", true},
        {"x{,a,b*}y", "xacy", false},
        {"{[,}],\\,}a,b", "}a,b", true},
        {"<u32>", "4294967295", true},
        {"<u32>", "4294967296", false},
        {"<u32>", "0", false},
        {"<u32>", "01", false},
        {"<u32>0", "100", true},
        {"<number>", "99999999999999999999999", true},
        {"<label>", "a--9", true},
        {"<label>", "a-", false},
        {"<label>", "-a", false},
        {"<label>", "a_b", false},
        {"*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*b",
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", false},
};

START_TEST(patterns_match) {
        for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
                struct fixture f;
                char text[100];
                fixture_begin(&f);
                (void)snprintf(text, sizeof(text), "mode /%s owner=7", patterns[i].pattern);
                ck_assert_int_eq(set_rule(&f, "r", text, 0), 0);
                uint64_t ino = make(&f, INO_ROOT, patterns[i].name, FILE_MODE);
                ck_assert_msg((attr_of(&f, ino).uid == 7) == patterns[i].matches, "%s on %s",
                              patterns[i].pattern, patterns[i].name);
                fixture_done(&f);
        }
}
END_TEST

START_TEST(the_deepest_match_wins_key_by_key) {
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "a", "mode /d/e file=0600\nmode /d group=1", 0), 0);
        ck_assert_int_eq(set_rule(&f, "z", "mode /d file=0444 owner=3 group=2", 0), 0);
        uint64_t e = make(&f, make(&f, INO_ROOT, "d", DIR_MODE), "e", DIR_MODE);
        struct attr a = attr_of(&f, make(&f, e, "f", FILE_MODE));
        ck_assert(a.mode == (S_IFREG | 0600) && a.uid == 3 && a.gid == 2);
        fixture_done(&f);
}
END_TEST

static int renew(struct fixture *f, uint64_t ino, uint32_t node) {
        struct op op = op_of(OP_SETATTR);

        op.origin.node = node;
        op.setattr.ino = ino;
        op.setattr.mask = SETATTR_MTIME;
        op.setattr.mtime = f->now;
        return run(f, &op);
}

static struct op break_op(const struct fixture *f, uint64_t ino) {
        struct rule_lock lock;

        ck_assert(rule_lock_find(f->t, ino, &lock));
        return (struct op){.kind = OP_RMDIR,
                           .rmdir = {lock.parent, name_of("l"), ino, lock.renewed}};
}

START_TEST(a_change_set_says_whether_only_locks_have_changed) {
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "r", "lock /l after=1s", 0), 0);
        ck_assert(!f.changes.only_lock_directories);
        uint64_t ino = make(&f, INO_ROOT, "l", DIR_MODE);
        ck_assert(f.changes.only_lock_directories);
        (void)make(&f, INO_ROOT, "other", DIR_MODE);
        ck_assert(!f.changes.only_lock_directories);
        ck_assert_int_eq(renew(&f, ino, 0), 0);
        ck_assert(f.changes.only_lock_directories);
        struct op op = break_op(&f, ino);
        ck_assert_int_eq(run(&f, &op), 0);
        ck_assert(f.changes.only_lock_directories);
        ino = make(&f, INO_ROOT, "l", DIR_MODE);
        (void)make(&f, ino, "inside", DIR_MODE);
        ck_assert(!f.changes.only_lock_directories);
        fixture_done(&f);
}
END_TEST

START_TEST(a_break_loses_against_what_was_ordered_before_it) {
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "r", "lock /* after=1s", 0), 0);
        uint64_t ino = make(&f, INO_ROOT, "l", DIR_MODE);
        ck_assert(change_find(&f, CHANGE_INODE_NEW, ino)->renews_lock);
        struct op stale = break_op(&f, ino);
        ck_assert_int_eq(renew(&f, ino, 2), -EACCES);
        ck_assert_int_eq(renew(&f, ino, 0), 0);
        ck_assert(change_find(&f, CHANGE_XATTR, ino)->renews_lock);
        ck_assert_int_eq(run(&f, &stale), -EACCES);
        struct op fresh = break_op(&f, ino);
        ck_assert_int_eq(run(&f, &fresh), 0);
        ck_assert_uint_eq(look(&f, INO_ROOT, "l"), 0);
        (void)make(&f, INO_ROOT, "l", DIR_MODE);
        ck_assert_int_eq(run(&f, &fresh), -EACCES); /* somebody else's by now */
        fixture_done(&f);
}
END_TEST

START_TEST(rules_need_feature_level_2) {
        char xattr[RULE_XATTR_MAX];
        const struct op ops[] = {rule_op("r", xattr, "plain /", 7, 0),
                                 {.kind = OP_RMDIR, .rmdir = {INO_ROOT, name_of("l"), 2, 1}}};
        CLEANUP(change_set_done) struct change_set changes;
        CLEANUP(state_done) struct state s;
        struct op_result result;

        change_set_init(&changes);
        state_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
                ck_assert_int_eq(state_apply(&s, 1, &ops[i], "", 0, &changes, &result), 0);
                ck_assert_int_eq(result.error, -EOPNOTSUPP);
        }
}
END_TEST

/* These bytes are in databases, backups and digests. */
START_TEST(the_stored_form_is_fixed) {
        static const char root[] = "\016coterie.rule.r\020lock /* after=1s";
        static const char lock[] = "\014coterie.lock\014\3\0\0\0\2\0\0\0\0\0\0\0";
        struct op mkdir = {
                .kind = OP_CREATE, .origin.node = 3, .create = {INO_ROOT, name_of("l"), DIR_MODE}};
        CLEANUP(enc_done) struct enc e = {0};
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "r", "lock /* after=1s", 0), 0);
        ck_assert_int_eq(run(&f, &mkdir), 0);
        enc_init(&e, 100);
        ck_assert_int_eq(tree_xattrs_encode(f.t, INO_ROOT, &e), 0);
        ck_assert_int_eq(tree_xattrs_encode(f.t, f.result.ino, &e), 0);
        ck_assert_uint_eq(e.len, sizeof(root) + sizeof(lock) - 2);
        ck_assert_mem_eq(e.data, root, sizeof(root) - 1);
        ck_assert_mem_eq(e.data + sizeof(root) - 1, lock, sizeof(lock) - 1);
        ck_assert_int_eq(do_removexattr(&f, INO_ROOT, "coterie.rule.r"), -ENODATA);
        ck_assert_int_eq(do_setxattr(&f, 2, "coterie.lock", "x", 1, 0), -EINVAL);
        ck_assert_int_eq(set_rule(&f, "bad", "nonsense", 0), -EINVAL);
        fixture_done(&f);
}
END_TEST

/* --- transactions */

static int transact(struct fixture *f, size_t n, const struct txn_entry *entries) {
        CLEANUP(txn_builder_done) struct txn_builder b;
        struct op op = {0};

        txn_builder_init(&b);
        for (size_t i = 0; i < n; i++)
                ck_assert_int_eq(txn_builder_add(&b, &entries[i]), 0);
        ck_assert_int_eq(txn_builder_finish(&b, &op), 0);
        return run(f, &op);
}

#define TRANSACT(f, ...)                                                                           \
        transact(f, ARRAY_LEN(((struct txn_entry[]){__VA_ARGS__})),                                \
                 (struct txn_entry[]){__VA_ARGS__})

static struct txn_entry put(const char *path, uint32_t mode) {
        return (struct txn_entry){.path = path,
                                  .action = TXN_PUT,
                                  .set = TXN_SET_MODE | TXN_SET_UID | TXN_SET_XATTRS,
                                  .node.mode = mode};
}

static struct txn_entry delete(const char *path) {
        return (struct txn_entry){.path = path, .action = TXN_DELETE};
}

START_TEST(a_transaction_is_judged_by_its_result) {
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "r", "unique /*/*\nmode /b owner=7 file=0600", 0), 0);
        ck_assert_int_eq(TRANSACT(&f, put("/a", DIR_MODE), put("/a/1", FILE_MODE),
                                  put("/b", DIR_MODE), put("/b/1", FILE_MODE)),
                         -ENOTUNIQ);
        ck_assert_int_eq(TRANSACT(&f, put("/b", DIR_MODE), put("/b/1", FILE_MODE)), 0);
        ck_assert_int_eq(TRANSACT(&f, put("/b/1", S_IFREG | 0666)), 0);
        struct attr a = attr_of(&f, look(&f, look(&f, INO_ROOT, "b"), "1"));
        ck_assert(a.mode == (S_IFREG | 0600) && a.uid == 7);
        ck_assert_int_eq(
                TRANSACT(&f, put("/a", DIR_MODE), put("/a/1", FILE_MODE), put("/b", DIR_MODE)),
                -ENOTUNIQ);
        ck_assert_uint_eq(f.result.offset, 2);
        ck_assert_int_eq(TRANSACT(&f, put("/a", DIR_MODE), put("/a/1", FILE_MODE), delete("/b/1")),
                         0);
        fixture_done(&f);
}
END_TEST

START_TEST(a_transaction_cannot_touch_rules_or_locks) {
        static const char forged[] = "\014coterie.lock\014\7\0\0\0\2\0\0\0\0\0\0\0";
        struct txn_entry lock = put("/l", DIR_MODE), root = put("/", S_IFDIR | 0700);
        struct rule_lock found;
        struct fixture f;

        fixture_begin(&f);
        ck_assert_int_eq(set_rule(&f, "r", "lock /* after=1s\nplain /", 0), 0);
        root.condition = TXN_IF_STATE; /* as a client sees it, without the rule */
        root.state = txn_node_state(&(struct txn_node){.mode = DIR_MODE});
        lock.node.xattrs = (const uint8_t *)forged;
        lock.node.xattrs_len = sizeof(forged) - 1;
        ck_assert_int_eq(TRANSACT(&f, root, lock), 0);
        uint64_t taken = f.seq;
        ck_assert_int_eq(TRANSACT(&f, lock), 0);
        ck_assert(rule_exists(f.t, "r") && rule_lock_find(f.t, look(&f, INO_ROOT, "l"), &found));
        ck_assert(found.node == 0 && found.renewed == taken);
        lock.set |= TXN_SET_MTIME;
        lock.node.mtime.sec = 5000;
        ck_assert_int_eq(TRANSACT(&f, lock), -EACCES);
        ck_assert_int_eq(TRANSACT(&f, put("/fifo", S_IFIFO)), -EPERM);
        root = put("/", DIR_MODE);
        root.node.xattrs = (const uint8_t *)"\6user.a\1b";
        root.node.xattrs_len = 9;
        ck_assert_int_eq(TRANSACT(&f, root), -EOPNOTSUPP);
        fixture_done(&f);
}
END_TEST

static Suite *suite_rule(void) {
        const TTest *const tests[] = {patterns_match,
                                      the_deepest_match_wins_key_by_key,
                                      a_change_set_says_whether_only_locks_have_changed,
                                      a_break_loses_against_what_was_ordered_before_it,
                                      rules_need_feature_level_2,
                                      the_stored_form_is_fixed,
                                      a_transaction_is_judged_by_its_result,
                                      a_transaction_cannot_touch_rules_or_locks};
        return suite_of("rule", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_rule)
