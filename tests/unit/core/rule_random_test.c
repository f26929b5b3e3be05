/* rule_random_test.c: random operations under rules, judged by a checker that shares no code with
 * them: it looks at every path with fnmatch(3). */
#include "helper.h"

#include "core/rule.h"
#include "core/txn.h"

#include <fnmatch.h>
#include <glib.h>

#define SEEDS 60
#define STEPS 250

static const char unique_text[] = "unique /[ab]/[12] /c/*/[12]";
static const char other_text[] = "mode /a owner=1 file=0600 dir=0700\n"
                                 "mode /*/b file=0640\n"
                                 "plain /c";
static const char *const names[] = {"a", "b", "c", "1", "2"};

/* --- the checker */

struct survey {
        const struct tree *tree;
        GPtrArray *paths;
        GArray *inos;
        const char *dir;
};

static bool add_entry(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                      uint32_t mode) {
        struct survey *s = ctx;

        (void)cookie, (void)mode;
        g_ptr_array_add(s->paths, g_strdup_printf("%s/%.*s", s->dir, (int)len, name));
        g_array_append_val(s->inos, ino);
        return true;
}

static struct survey survey_of(const struct tree *t) {
        struct survey s = {t, g_ptr_array_new_with_free_func(g_free),
                           g_array_new(false, false, sizeof(uint64_t)), ""};
        uint64_t root = INO_ROOT;

        g_ptr_array_add(s.paths, g_strdup(""));
        g_array_append_val(s.inos, root);
        for (unsigned i = 0; i < s.paths->len; i++) {
                s.dir = s.paths->pdata[i];
                (void)tree_readdir(t, g_array_index(s.inos, uint64_t, i), 2, add_entry, &s);
        }
        return s;
}

static void survey_done(struct survey *s) {
        g_ptr_array_unref(s->paths);
        g_array_unref(s->inos);
}

static bool is_at(const char *pattern, const char *path) {
        return fnmatch(pattern, path, FNM_PATHNAME) == 0;
}

static bool is_below(const char *pattern, const char *path) {
        return fnmatch(pattern, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
}

static bool has_duplicate(const struct tree *t) {
        CLEANUP(survey_done) struct survey s = survey_of(t);
        unsigned count[2] = {0};

        for (unsigned i = 0; i < s.paths->len; i++) {
                const char *path = s.paths->pdata[i];
                if (is_at("/[ab]/[12]", path) || is_at("/c/*/[12]", path))
                        count[g_str_has_suffix(path, "2")]++;
        }
        return count[0] > 1 || count[1] > 1;
}

static bool is_wrong(const char *path, const struct attr *a) {
        uint32_t mode = a->mode & 07777;

        if (is_below("/c", path) && !S_ISDIR(a->mode) && (!S_ISREG(a->mode) || a->nlink > 1))
                return true;
        if (is_below("/a", path) && (a->uid != 1 || (S_ISDIR(a->mode) && mode != 0700)))
                return true;
        if (S_ISDIR(a->mode))
                return false;
        return is_below("/*/b", path) ? mode != 0640 : is_below("/a", path) && mode != 0600;
}

static bool has_wrong_inode(const struct tree *t) {
        CLEANUP(survey_done) struct survey s = survey_of(t);
        struct attr a;

        for (unsigned i = 0; i < s.paths->len; i++)
                if (tree_getattr(t, g_array_index(s.inos, uint64_t, i), &a) < 0 ||
                    is_wrong(s.paths->pdata[i], &a))
                        return true;
        return false;
}

/* --- the generator: the seed and the tree determine the operation */

struct dice {
        GRand *rand;
        struct survey survey;
};

static unsigned roll(struct dice *d, size_t n) {
        return (unsigned)g_rand_int_range(d->rand, 0, (int)n);
}

static struct op_name any_name(struct dice *d) {
        return name_of(names[roll(d, ARRAY_LEN(names))]);
}

/* Shallow ones more often: that is where the rules are. */
static unsigned any_index(struct dice *d) {
        return roll(d, 1 + roll(d, d->survey.inos->len));
}

static uint64_t any_inode(struct dice *d) {
        return g_array_index(d->survey.inos, uint64_t, any_index(d));
}

static uint32_t any_mode(struct dice *d) {
        static const uint32_t modes[] = {S_IFDIR | 0755, S_IFDIR | 0700, S_IFDIR | 0755,
                                         S_IFREG | 0644, S_IFREG | 0600, S_IFIFO | 0640};

        return modes[roll(d, ARRAY_LEN(modes))];
}

static int by_path(const void *a, const void *b) {
        return txn_path_cmp(a, b);
}

static int any_transaction(struct fixture *f, struct dice *d) {
        CLEANUP(txn_builder_done) struct txn_builder b;
        char paths[3][LIMIT_PATH];
        struct op op = {0};

        txn_builder_init(&b);
        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                const char *dir = d->survey.paths->pdata[any_index(d)];
                (void)snprintf(paths[i], LIMIT_PATH, "%s/%s", dir, any_name(d).text);
        }
        qsort(paths, ARRAY_LEN(paths), LIMIT_PATH, by_path);
        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                struct txn_entry e = {.path = paths[i], .action = TXN_DELETE};
                if (roll(d, 3) > 0)
                        e = (struct txn_entry){.path = paths[i],
                                               .action = TXN_PUT,
                                               .set = TXN_SET_MODE | TXN_SET_UID,
                                               .node.mode = any_mode(d)};
                (void)txn_builder_add(&b, &e); /* a path that comes twice is left out */
        }
        must(txn_builder_finish(&b, &op) == 0);
        return run(f, &op);
}

static int any_adoption(struct fixture *f, struct dice *d) {
        struct op op = op_of(OP_RESERVE_INO);

        must(run(f, &op) == 0);
        op = op_of(OP_ADOPT);
        op.adopt.ino = op.adopt.attr.ino = f->result.ino;
        op.adopt.attr.mode = S_IFREG | (any_mode(d) & 0777);
        op.adopt.how = roll(d, ADOPT_LINK + 1);
        op.adopt.parent = any_inode(d);
        op.adopt.name = any_name(d);
        op.adopt.from_parent = any_inode(d);
        op.adopt.from = any_name(d);
        return run(f, &op);
}

static int any_operation(struct fixture *f, struct dice *d) {
        static const uint32_t flags[] = {0, 0, 0, RENAME_EXCHANGE, RENAME_EXCHANGE};
        uint64_t x = any_inode(d), y = any_inode(d);
        const char *name = any_name(d).text, *other = any_name(d).text;
        uint32_t mode = any_mode(d);

        switch (roll(d, 12)) {
        case 0:
                return do_link(f, y, x, name);
        case 1:
                return S_ISDIR(mode) ? do_rmdir(f, x, name) : do_unlink(f, x, name);
        case 2:
                return do_chmod(f, x, mode & 0777);
        case 3:
                return any_transaction(f, d);
        case 4:
                return any_adoption(f, d);
        case 5:
        case 6:
        case 7:
                return do_create(f, x, name, mode);
        default:
                return do_rename(f, x, name, y, other, flags[roll(d, ARRAY_LEN(flags))]);
        }
}

static int step(struct fixture *f, uint32_t seed) {
        struct dice d = {g_rand_new_with_seed(seed), survey_of(f->t)};
        int r = any_operation(f, &d);

        survey_done(&d.survey);
        g_rand_free(d.rand);
        return r;
}

static int set_rule(struct fixture *f, const char *name, const char *text) {
        char xattr[RULE_XATTR_MAX];
        struct op op = rule_op(name, xattr, text, strlen(text), 0);

        return run(f, &op);
}

/* --- the tests */

START_TEST(no_operation_gets_round_a_rule) {
        unsigned duplicates = 0, crossings = 0;

        for (uint32_t seed = 0; seed < SEEDS; seed++) {
                struct fixture f;
                fixture_begin(&f);
                must(set_rule(&f, "u", unique_text) == 0 && set_rule(&f, "o", other_text) == 0);
                (void)make(&f, make(&f, INO_ROOT, "a", S_IFDIR), "1", S_IFREG);
                (void)make(&f, make(&f, INO_ROOT, "b", S_IFDIR), "2", S_IFIFO);
                (void)make(&f, make(&f, INO_ROOT, "c", S_IFDIR), "a", S_IFDIR);
                for (uint32_t i = 0; i < STEPS; i++) {
                        int r = step(&f, seed * STEPS + i);
                        duplicates += r == -ENOTUNIQ;
                        crossings += r == -EXDEV;
                        if (has_duplicate(f.t) || has_wrong_inode(f.t))
                                ck_abort_msg("seed %u, step %u", seed, i);
                }
                fixture_done(&f);
        }
        ck_assert_uint_gt(duplicates, SEEDS);
        ck_assert_uint_gt(crossings, SEEDS);
}
END_TEST

/* A refused operation is tried again without the rule. The result must have a duplicate, and must
 * not take the rule back. */
START_TEST(only_duplicates_are_refused) {
        unsigned refusals = 0;

        for (uint32_t seed = 0; seed < 4 * SEEDS; seed++) {
                struct fixture f;
                fixture_begin(&f);
                must(set_rule(&f, "u", unique_text) == 0);
                for (uint32_t i = 0; i < STEPS; i++) {
                        if (step(&f, seed * STEPS + i) != -ENOTUNIQ || i < seed % STEPS)
                                continue;
                        must(set_rule(&f, "u", "") == 0);
                        int r = step(&f, seed * STEPS + i);
                        ck_assert_msg(r == 0 && has_duplicate(f.t), "seed %u, step %u", seed, i);
                        must(set_rule(&f, "u", unique_text) == -EUCLEAN);
                        refusals++;
                        break;
                }
                fixture_done(&f);
        }
        ck_assert_uint_gt(refusals, SEEDS);
}
END_TEST

START_TEST(a_rule_is_refused_exactly_if_the_tree_violates_it) {
        unsigned refusals = 0;

        for (uint32_t seed = 0; seed < 4 * SEEDS; seed++) {
                struct fixture f;
                fixture_begin(&f);
                for (uint32_t i = 0; i < seed % 16; i++)
                        (void)step(&f, seed * STEPS + i);
                bool wrong = has_wrong_inode(f.t);
                must(set_rule(&f, "o", other_text) == (wrong ? -EUCLEAN : 0));
                refusals += wrong;
                fixture_done(&f);
        }
        ck_assert(refusals > SEEDS / 2 && refusals < 3 * SEEDS);
}
END_TEST

static Suite *suite_rule_random(void) {
        const TTest *const tests[] = {no_operation_gets_round_a_rule, only_duplicates_are_refused,
                                      a_rule_is_refused_exactly_if_the_tree_violates_it};
        return suite_of("rule_random", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_rule_random)
