/* delegation_test.c: random rules, trees and transactions of a user. The oracle knows nothing of
 * rules: it compares the tree before and after with what the kernel would let that user do. */
#include "helper.h"

#include "base/acl.h"
#include "core/delegation.h"
#include "core/txn_message.h"

#include <glib.h>

#define SEEDS 150u
#define STEPS 160u
#define USER  7u

static const char *const names[] = {"a", "b", "c"};
static const char *const rules[] = {"mode /a owner=7 group=7",
                                    "mode /a/b owner=7 group=9",
                                    "mode /b/a owner=7 group=7",
                                    "mode /c owner=7",
                                    "mode /b owner=8 group=8",
                                    "mode /[c] owner=7 group=7",
                                    "mode /a/c owner=0 group=0",
                                    "mode /a/*/a file=0040",
                                    "mode c owner=8",
                                    "mode /b/a/b dir=0550",
                                    "lock /a/a/c after=1min",
                                    "plain /b",
                                    "mode /\\x63/c owner=7 group=7",
                                    "mode /a file=0640 dir=2750"};

/* --- the oracle */

struct seen {
        struct attr attr;
        bool has_acl;
        GString *roots_xattrs;
};

static void seen_free(void *seen) {
        (void)g_string_free(((struct seen *)seen)->roots_xattrs, TRUE);
        free(seen);
}

static bool see_xattr(void *seen, const char *name, size_t len, const uint8_t *value, size_t n) {
        struct seen *s = seen;
        g_autofree char *text = g_strndup(name, len);

        (void)value, (void)n;
        if (g_str_has_prefix(text, "system.posix_acl_"))
                s->has_acl = true;
        else if (!g_str_has_prefix(text, "user."))
                g_string_append(s->roots_xattrs, text);
        return true;
}

static void see(const struct fixture *f, uint64_t ino, const char *path, GHashTable *into) {
        struct seen *s = NEW(struct seen);

        *s = (struct seen){attr_of(f, ino), false, g_string_new(NULL)};
        must(tree_xattr_each(f->t, ino, see_xattr, s) == 0);
        g_hash_table_insert(into, g_strdup(path[0] ? path : "/"), s);
        for (size_t i = 0; S_ISDIR(s->attr.mode) && i < ARRAY_LEN(names); i++) {
                g_autofree char *below = g_strdup_printf("%s/%s", path, names[i]);
                const uint64_t child = look(f, ino, names[i]);
                if (child != 0)
                        see(f, child, below, into);
        }
}

static GHashTable *picture_of(const struct fixture *f) {
        GHashTable *picture = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, seen_free);

        see(f, INO_ROOT, "", picture);
        return picture;
}

/* The user's groups are unknown, so both classes must admit. An owner can always use chmod. */
static bool can_reach(GHashTable *picture, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        const struct seen *dir = g_hash_table_lookup(picture, parent);

        if (!path[1])
                return true;
        return (!dir || dir->attr.uid == USER ||
                ((dir->attr.mode & 011) == 011 && !dir->has_acl)) &&
               can_reach(picture, parent);
}

/* Whether the user can make and remove that name, perhaps after its directory. */
static bool can_replace(GHashTable *picture, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        const struct seen *dir = g_hash_table_lookup(picture, parent);

        if (!path[1])
                return false;
        if (!dir || !S_ISDIR(dir->attr.mode))
                return can_replace(picture, parent);
        return dir->attr.uid == USER && can_reach(picture, path);
}

static bool is_same(const struct seen *a, const struct seen *b) {
        return a && b && a->attr.ino == b->attr.ino && a->attr.mode == b->attr.mode &&
               a->attr.uid == b->attr.uid && a->attr.gid == b->attr.gid &&
               a->has_acl == b->has_acl && g_string_equal(a->roots_xattrs, b->roots_xattrs);
}

static bool could_do(GHashTable *before, const char *path, const struct seen *now) {
        const struct seen *was = g_hash_table_lookup(before, path);

        if (is_same(was, now))
                return true;
        if (!now)
                return can_replace(before, path);
        if (now->attr.uid != USER || now->attr.gid == 0 || S_ISCHR(now->attr.mode) ||
            (S_ISREG(now->attr.mode) && now->attr.mode & (S_ISUID | S_ISGID)))
                return false;
        const bool keeps_xattrs = was && g_string_equal(was->roots_xattrs, now->roots_xattrs);
        if (can_replace(before, path))
                return keeps_xattrs || now->roots_xattrs->len == 0;
        return keeps_xattrs && was->attr.ino == now->attr.ino && was->attr.uid == USER &&
               can_reach(before, path);
}

static bool has_gained(GHashTable *before, GHashTable *after) {
        GHashTable *const pictures[] = {before, after};
        GHashTableIter paths;
        void *path = NULL;

        for (size_t i = 0; i < ARRAY_LEN(pictures); i++)
                for (g_hash_table_iter_init(&paths, pictures[i]);
                     g_hash_table_iter_next(&paths, &path, NULL);)
                        if (!could_do(before, path, g_hash_table_lookup(after, path)))
                                return true;
        return false;
}

/* The tree itself says whether it lets the owner have those permissions. */
static bool could_read(struct fixture *f, GHashTable *picture, const char *path) {
        const struct seen *s = g_hash_table_lookup(picture, path);
        const uint32_t needed = S_ISDIR(s->attr.mode) ? 0500 : 0400;

        if (s->attr.uid != USER || !can_reach(picture, path))
                return false;
        if ((s->attr.mode & needed) != needed)
                (void)do_chmod(f, s->attr.ino, (s->attr.mode & 0777) | needed);
        return (attr_of(f, s->attr.ino).mode & needed) == needed;
}

/* --- the generator */

#define ANY(rand, array) ((array)[g_rand_int_range(rand, 0, (int)ARRAY_LEN(array))])

static bool one_in(GRand *rand, int n) {
        return g_rand_int_range(rand, 0, n) == 0;
}

static uint64_t any_inode(const struct fixture *f, GRand *rand) {
        uint64_t ino = INO_ROOT, child = 0;

        while (!one_in(rand, 4) && S_ISDIR(attr_of(f, ino).mode) &&
               (child = look(f, ino, ANY(rand, names))) != 0)
                ino = child;
        return ino;
}

static void put_acl(struct enc *e) {
        static const struct acl_entry entries[] = {{ACL_OWNER, 7, ACL_NO_ID},
                                                   {ACL_USER, 0, USER},
                                                   {ACL_OWN_GROUP, 5, ACL_NO_ID},
                                                   {ACL_MASK, 5, ACL_NO_ID},
                                                   {ACL_OTHER, 5, ACL_NO_ID}};

        for (size_t i = 0; i < ARRAY_LEN(entries); i++)
                acl_put(e, i, entries[i]);
}

static void change_rule(struct fixture *f, size_t index, bool adds) {
        char name[8], buffer[RULE_XATTR_MAX];

        (void)snprintf(name, sizeof(name), "r%zu", index);
        struct op op =
                rule_op(name, buffer, rules[index], adds ? strlen(rules[index]) : 0, RULE_FIX);
        (void)run(f, &op); /* it may be refused */
}

/* Any of these may be refused. */
static void root_acts(struct fixture *f, GRand *rand, bool may_add_rules) {
        static const uint32_t modes[] = {0755, 0755, 0755, 0755, 0711, 0700, 0775, 0754, 0};
        const uint64_t x = any_inode(f, rand), y = any_inode(f, rand);
        const char *name = ANY(rand, names), *other = ANY(rand, names);
        const size_t rule =
                (size_t)g_rand_int_range(rand, 0, one_in(rand, 2) ? 3 : ARRAY_LEN(rules));
        CLEANUP(enc_done) struct enc acl;

        enc_init(&acl, KIB);
        put_acl(&acl);
        switch (g_rand_int_range(rand, 0, 16)) {
        case 0:
        case 1:
                change_rule(f, rule, may_add_rules && !one_in(rand, 4));
                break;
        case 2:
        case 3:
                (void)do_chmod(f, x, ANY(rand, modes));
                break;
        case 4:
                (void)do_rename(f, x, name, y, other, one_in(rand, 2) ? RENAME_EXCHANGE : 0);
                break;
        case 5:
                (void)do_link(f, x, y, name);
                break;
        case 6:
                (void)(one_in(rand, 6) ? do_setxattr(f, x, ACL_ACCESS, acl.data, acl.len, 0)
                                       : do_removexattr(f, x, ACL_ACCESS));
                break;
        case 7:
                (void)do_setxattr(f, x, one_in(rand, 2) ? "trusted.x" : "security.x", "1", 1, 0);
                break;
        case 8:
                (void)do_rmdir(f, x, name);
                break;
        default:
                (void)do_create(f, x, name, one_in(rand, 4) ? S_IFREG | 0600 : S_IFDIR | 0755);
        }
}

static int by_path(const void *a, const void *b) {
        return txn_path_cmp(a, b);
}

static struct op any_transaction(GRand *rand, struct txn_builder *b) {
        static const uint32_t modes[] = {S_IFDIR | 0755,  S_IFDIR | 0700, S_IFREG | 0644,
                                         S_IFREG | 06755, S_IFIFO | 0600, S_IFCHR | 0666};
        static const char *const xattrs[] = {"", "", "\6user.a\1x", "\12security.y\1x"};
        static const enum txn_action actions[] = {TXN_PUT, TXN_PUT, TXN_PUT, TXN_DELETE, TXN_CHECK};
        char paths[2][32] = {""};
        struct op op = {.caller.uid = USER};

        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                if (i > 0 && !one_in(rand, 3))
                        memcpy(paths[i], paths[0], sizeof(paths[i]));
                for (int depth = g_rand_int_range(rand, 1, 4); depth > 0; depth--) {
                        (void)g_strlcat(paths[i], "/", sizeof(paths[i]));
                        (void)g_strlcat(paths[i], ANY(rand, names), sizeof(paths[i]));
                }
        }
        qsort(paths, ARRAY_LEN(paths), sizeof(paths[0]), by_path);
        for (size_t i = 0; i < (one_in(rand, 3) ? 2u : 1u); i++) {
                const char *xattr = ANY(rand, xattrs);
                struct txn_entry e = {.path = paths[i], .action = ANY(rand, actions)};
                e.condition = one_in(rand, 6) ? TXN_IF_ABSENT : TXN_IF_ANY;
                e.set = g_rand_int(rand) & (TXN_SET_MODE | TXN_SET_UID | TXN_SET_XATTRS);
                e.node = (struct txn_node){.mode = ANY(rand, modes),
                                           .xattrs = (const uint8_t *)xattr,
                                           .xattrs_len = strlen(xattr)};
                (void)txn_builder_add(b, &e); /* a path that comes twice is left out */
        }
        must(txn_builder_finish(b, &op) == 0);
        return op;
}

/* --- the properties */

enum variant { AS_IT_IS, NOT_JUDGED, NOT_GUARDED };

struct tally {
        unsigned changes, gains;
};

static void user_acts(struct fixture *f, GRand *rand, enum variant variant, struct tally *tally) {
        CLEANUP(delegation_freep) struct delegation *d = delegation_new(f->t, USER);
        CLEANUP(txn_builder_done) struct txn_builder asked, guarded;
        struct delegation_refusal refusal;

        txn_builder_init(&asked);
        txn_builder_init(&guarded);
        struct op op = any_transaction(rand, &asked);
        if (variant != NOT_JUDGED && delegation_admit(d, f->t, &op, &guarded, &refusal) < 0)
                return;
        if (variant == AS_IT_IS)
                must(txn_builder_finish(&guarded, &op) == 0);
        if (one_in(rand, 2)) /* before the transaction is ordered */
                root_acts(f, rand, false);
        g_autoptr(GHashTable) before = picture_of(f);
        tally->changes += run(f, &op) == 0 && f->changes.n > 0;
        g_autoptr(GHashTable) after = picture_of(f);
        tally->gains += has_gained(before, after);
}

static void begin(struct fixture *f, uint32_t seed) {
        fixture_begin(f);
        f->light = true;
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                (void)make(f, make(f, INO_ROOT, names[i], S_IFDIR | 0755), "a", S_IFDIR | 0755);
        change_rule(f, seed % 2 == 0 ? 0 : 2, true);
}

static struct tally play(enum variant variant) {
        struct tally tally = {0};

        for (uint32_t seed = 0; seed < SEEDS && tally.gains == 0; seed++) {
                g_autoptr(GRand) rand = g_rand_new_with_seed(seed);
                struct fixture f;
                begin(&f, seed);
                for (unsigned i = 0; i < STEPS; i++) {
                        if (one_in(rand, 3))
                                root_acts(&f, rand, true);
                        else
                                user_acts(&f, rand, variant, &tally);
                }
                fixture_done(&f);
                ck_assert_msg(variant != AS_IT_IS || tally.gains == 0, "seed %u", seed);
        }
        return tally;
}

START_TEST(a_transaction_does_only_what_ordinary_calls_could) {
        ck_assert_uint_gt(play(AS_IT_IS).changes, SEEDS);
}
END_TEST

START_TEST(the_oracle_catches_broken_variants) {
        ck_assert_uint_gt(play(NOT_JUDGED).gains, 0);
        ck_assert_uint_gt(play(NOT_GUARDED).gains, 0);
}
END_TEST

static unsigned check_readable(struct fixture *f, uint32_t seed) {
        CLEANUP(delegation_freep) struct delegation *d = delegation_new(f->t, USER);
        g_autoptr(GHashTable) picture = picture_of(f);
        unsigned shown = 0;
        GHashTableIter paths;
        void *path = NULL;

        g_hash_table_iter_init(&paths, picture);
        while (g_hash_table_iter_next(&paths, &path, NULL)) {
                if (delegation_judge(d, path).verdict != DELEGATION_PERMITTED)
                        continue;
                const struct seen *s = g_hash_table_lookup(picture, path);
                /* The rules of a file's other names may refuse the chmod. */
                if (S_ISDIR(s->attr.mode) || s->attr.nlink == 1 || s->attr.mode & S_IRUSR) {
                        if (!could_read(f, picture, path))
                                ck_abort_msg("seed %u: %s", seed, (const char *)path);
                        shown++;
                }
        }
        return shown;
}

START_TEST(only_what_the_user_can_read_is_permitted) {
        unsigned shown = 0;

        for (uint32_t seed = 0; seed < SEEDS; seed++) {
                g_autoptr(GRand) rand = g_rand_new_with_seed(seed);
                struct fixture f;
                begin(&f, seed);
                for (unsigned i = 0; i < STEPS; i++) {
                        root_acts(&f, rand, true);
                        shown += check_readable(&f, seed);
                }
                fixture_done(&f);
        }
        ck_assert_uint_gt(shown, SEEDS * STEPS / 2);
}
END_TEST

static bool are_equal(const struct grant_stamps *a, const struct grant_stamps *b) {
        return a->n == b->n && memcmp(a->items, b->items, a->n * sizeof(a->items[0])) == 0;
}

START_TEST(an_operation_that_changes_a_stamp_says_so) {
        unsigned changes = 0;

        for (uint32_t seed = 0; seed < SEEDS; seed++) {
                g_autoptr(GRand) rand = g_rand_new_with_seed(seed);
                struct fixture f;
                begin(&f, seed);
                for (unsigned i = 0; i < STEPS; i++) {
                        cleanup_free struct grant_stamps *before = grant_stamps_of(f.t);
                        root_acts(&f, rand, true);
                        cleanup_free struct grant_stamps *after = grant_stamps_of(f.t);
                        must(are_equal(f.changes.versions.grants ?: before, after));
                        changes += !are_equal(before, after);
                }
                fixture_done(&f);
        }
        ck_assert_uint_gt(changes, SEEDS);
}
END_TEST

START_TEST(a_message_leaves_the_root_guarded) {
        CLEANUP(txn_builder_done) struct txn_builder asked, guarded;
        struct delegation_refusal refusal;
        struct txn_reader reader;
        struct txn_entry e;
        struct op op = {};
        struct fixture f;
        char path[LIMIT_PATH];

        begin(&f, 0);
        CLEANUP(delegation_freep) struct delegation *d = delegation_new(f.t, USER);
        const struct txn_entry message = txn_message_entry("why", path);
        g_autofree char *file = g_strconcat(delegation_grant(d, 0)->top, "/new", nullptr);
        const struct txn_entry put = {.path = file, .action = TXN_PUT, .node.mode = S_IFREG};
        txn_builder_init(&asked);
        txn_builder_init(&guarded);
        must(txn_builder_add(&asked, &message) == 0 && txn_builder_add(&asked, &put) == 0);
        must(txn_builder_finish(&asked, &op) == 0);
        must(delegation_admit(d, f.t, &op, &guarded, &refusal) == 0);
        must(txn_builder_finish(&guarded, &op) == 0);
        txn_reader_init(&reader, &op);
        must(txn_next(&reader, &e) && strcmp(e.path, "/") == 0 && e.condition == TXN_IF_STATE);
        must(txn_next(&reader, &e) && txn_is_message(&e));
        fixture_done(&f);
}
END_TEST

static Suite *suite_delegation(void) {
        const TTest *const tests[] = {
                a_transaction_does_only_what_ordinary_calls_could,
                the_oracle_catches_broken_variants, only_what_the_user_can_read_is_permitted,
                a_message_leaves_the_root_guarded, an_operation_that_changes_a_stamp_says_so};
        return suite_of("delegation", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_delegation)
