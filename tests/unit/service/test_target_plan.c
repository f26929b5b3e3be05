/* test_target_plan.c: the plan of an installation, as a table and against a modelled disk.
 *
 * A listing is written as words: "a=1" is a file, "d/" a directory, "a=1:600" has that mode, and
 * "a=1@7" that owner. The target itself is always there. */
#include "base/resolve.h"
#include "rollout/target_plan.h"
#include "unit.h"

#include <sys/stat.h>

#define ROOT "/t"

static void add_word(GTree *files, const char *word, bool merges) {
        const char *content = strchr(word, '='), *mode = strchr(word, ':');
        const char *owner = strchr(word, '@');
        g_autofree char *name = g_strndup(word, strcspn(word, "=:@"));
        g_autofree char *path = g_canonicalize_filename(name, ROOT);
        struct target_file f = {.path = path, .merges = merges};

        f.node.mode = content ? S_IFREG | 0644 : S_IFDIR | 0755;
        if (mode)
                f.node.mode = (f.node.mode & S_IFMT) | (uint32_t)strtoul(mode + 1, NULL, 8);
        f.source_mode = f.node.mode;
        f.source_uid = f.node.uid = owner ? (uint32_t)(owner[1] - '0') : 0;
        f.digest.bytes[0] = content ? (uint8_t)content[1] : 0;
        (void)target_files_put(files, &f);
}

static GTree *listing(const char *text, bool merges) {
        g_auto(GStrv) words = g_strsplit(text, " ", -1);
        GTree *files = target_files_new();

        add_word(files, ".", merges);
        for (char **word = words; *word; word++)
                add_word(files, *word, merges);
        return files;
}

/* "+a" puts and "-a" removes; "s" marks a saved file, "c" a conflict, and "n" narrowed access. */
static char *steps_of(const char *installed, const char *wanted, const char *local, bool merges) {
        g_autoptr(GTree) i = listing(installed, merges), w = listing(wanted, merges);
        g_autoptr(GTree) l = listing(local, false);
        GString *text = g_string_new("");
        TARGET_PLAN(plan);

        plan = target_plan_make(i, w, l);
        if (plan.obstacle)
                g_string_append_printf(text, "blocked by %s", plan.obstacle + sizeof(ROOT));
        else
                FOR_STEPS (s, &plan)
                        g_string_append_printf(text, "%s%c%s%s%s%s", text->len ? " " : "",
                                               s->after ? '+' : '-', s->path + sizeof(ROOT),
                                               s->saves ? ",s" : "", s->conflict ? ",c" : "",
                                               s->narrows ? ",n" : "");
        return g_string_free(text, false);
}

START_TEST(the_plan_follows_the_table) {
        static const struct {
                const char *installed, *wanted, *local, *merge, *mirror;
        } rows[] = {
                /* only one side has changed */
                {"a=1", "a=1", "a=1", "", ""},
                {"a=1", "a=2", "a=1", "+a", "+a"},
                {"a=1", "", "a=1", "-a", "-a"},
                {"a=1", "a=1:600", "a=1", "+a,n", "+a,n"},
                {"a=1:600", "a=1", "a=1:600", "+a", "+a"},
                {"a=1", "a=1@7", "a=1", "+a,n", "+a,n"},
                {"a=1", "a=1", "a=2", "", "+a,s"},
                {"a=1", "a=1", "a=1:600", "", "+a,s"},
                {"a=1", "a=1", "", "", "+a"},
                {"a=1", "a=1 b=1", "a=2 c=1", "+b", "+a,s +b"},
                /* both have */
                {"a=1", "a=2", "a=2", "", ""},
                {"a=1", "", "", "", ""},
                {"a=1", "a=2", "a=3", "+a,s,c", "+a,s,c"},
                {"a=1", "a=2", "", "+a,c", "+a,c"},
                {"a=1", "", "a=3", "-a,s,c", "-a,s,c"},
                /* a first installation */
                {"", "a=1 b=1 c=1", "a=1 b=2", "+b,s,c +c", "+b,s,c +c"},
                /* directories */
                {"d/ d/a=1", "", "d/ d/a=1", "-d -d/a", "-d -d/a"},
                {"d/ d/a=1", "", "d/ d/a=1 d/b=1", "-d/a", "-d/a"},
                {"d/ d/a=1", "d/ d/a=1", "", "", "+d +d/a"},
                {"d/ d/a=1", "d/ d/a=1 d/b=1", "", "+d +d/b", "+d +d/a +d/b"},
                {"d/ d/a=1", "d/ d/a=1", "d=1", "", "+d,s +d/a"},
                {"d/ d/a=1", "d/ d/a=1 d/b=1", "d=1", "+d,s,c +d/a,c +d/b", "+d,s +d/a +d/b"},
                {"d=1", "d/ d/a=1", "d=1", "+d +d/a", "+d +d/a"},
                {"d/ d/a=1", "d=1", "d/ d/a=1", "+d -d/a", "+d -d/a"},
                {"d/ d/a=1", "d=1", "d/ d/a=1 d/b=1", "blocked by d", "blocked by d"},
                {"", "d=1", "d/ d/b=1", "blocked by d", "blocked by d"},
                {"d=1", "d=1", "d/ d/b=1", "", "blocked by d"},
                {"d=1", "d=2", "d/ d/b=1", "+d -d/b,s,c", "blocked by d"},
                {"d=1", "", "d/ d/b=1", "", ""},
        };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++)
                for (int merges = 0; merges < 2; merges++) {
                        g_autofree char *steps =
                                steps_of(rows[i].installed, rows[i].wanted, rows[i].local, merges);
                        ck_assert_msg(strcmp(steps, merges ? rows[i].merge : rows[i].mirror) == 0,
                                      "row %zu, merge %d: %s", i, merges, steps);
                }
}
END_TEST

START_TEST(local_changes_are_changed_removed_or_new) {
        g_autoptr(GTree) installed = listing("a=1 b=1 d/ e=1 f=1", true);
        g_autoptr(GTree) local = listing("a=2 c=1 d/:700 e=1@7 f=1:600", false);
        g_autoptr(GArray) changes = target_plan_changes(installed, local);
        g_autoptr(GString) text = g_string_new("");

        for (guint i = 0; i < changes->len; i++) {
                const struct target_change *c = &g_array_index(changes, struct target_change, i);
                g_string_append_printf(text, "%c%s", "~-+"[c->kind], c->path + sizeof(ROOT));
        }
        ck_assert_str_eq(text->str, "~a-b+c~f");
}
END_TEST

/* --- a modelled disk */

static GTree *copy_of(GTree *files, bool merges) {
        GTree *copy = target_files_new();

        FOR_FILES (f, files)
                target_files_put(copy, f)->merges = merges;
        return copy;
}

static void remove_below(GTree *files, const char *path) {
        g_autoptr(GTree) all = copy_of(files, false);

        FOR_FILES (f, all)
                if (resolve_below(path, f->path))
                        (void)g_tree_remove(files, f->path);
}

static bool has_parent(GTree *files, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        const struct target_file *f = g_tree_lookup(files, parent);

        return f && S_ISDIR(f->node.mode);
}

static void edit(GTree *files, uint64_t *seed) {
        static const char *const names[] = {"a", "b", "a/a", "a/b", "b/a", "a/a/a", "c"};
        static const char *const kinds[] = {"/", "/", "=1", "=2", "=3", "=1:600", "=1@7", NULL};
        const char *name = names[next_random(seed) % ARRAY_LEN(names)];
        const char *kind = kinds[next_random(seed) % ARRAY_LEN(kinds)];
        g_autofree char *path = g_build_filename(ROOT, name, NULL);
        g_autofree char *word = g_strconcat(name, kind, NULL);

        if (!has_parent(files, path))
                return;
        if (g_strcmp0(kind, "/") != 0)
                remove_below(files, path);
        if (kind)
                add_word(files, word, false);
}

/* Stops after `budget` operations, each of which must be possible. */
static void carry_out(const struct target_plan *plan, GTree *disk, uint64_t budget) {
        for (size_t i = plan->n_steps; i-- > 0 && budget > 0;) {
                const struct target_step *s = &plan->steps[i];
                if (!s->before ||
                    (s->after && S_ISDIR(s->after->node.mode) == S_ISDIR(s->before->node.mode)))
                        continue;
                ck_assert(g_tree_remove(disk, s->path));
                FOR_FILES (f, disk)
                        ck_assert(!resolve_below(s->path, f->path));
                budget--;
        }
        FOR_STEPS (s, plan)
                if (s->after && budget > 0) {
                        ck_assert(strcmp(s->path, ROOT) == 0 || has_parent(disk, s->path));
                        target_files_put(disk, s->after)->found = TARGET_NOT_FOUND;
                        budget--;
                }
}

static bool is_identical(const struct target_file *a, const struct target_file *b) {
        return target_file_same(a, b) &&
               (!a || (a->node.mode == b->node.mode && a->node.uid == b->node.uid));
}

static void check_nothing_is_lost(const struct target_plan *p) {
        FOR_STEPS (s, p)
                ck_assert(!s->before || S_ISDIR(s->before->node.mode) || s->saves ||
                          target_file_same(s->before, s->after) ||
                          target_file_same(s->before, g_tree_lookup(p->installed, s->path)));
}

/* Whether a file at or above the path has become a directory, or the reverse. */
static bool changes_type(const struct target_plan *p, const char *path) {
        FOR_STEPS (s, p)
                if (resolve_below(s->path, path) && s->before && s->after &&
                    S_ISDIR(s->before->node.mode) != S_ISDIR(s->after->node.mode))
                        return true;
        return false;
}

static void check_result(const struct target_plan *p, GTree *disk) {
        FOR_FILES (f, p->wanted) {
                const struct target_file *now = g_tree_lookup(disk, f->path);
                if (!f->merges || !is_identical(f, g_tree_lookup(p->installed, f->path)))
                        ck_assert(is_identical(f, now));
                else if (!S_ISDIR(f->node.mode) && !changes_type(p, f->path))
                        ck_assert(is_identical(g_tree_lookup(p->local, f->path), now));
        }
        FOR_FILES (f, p->local) {
                const struct target_file *now = g_tree_lookup(disk, f->path);
                if (g_tree_lookup(p->wanted, f->path))
                        continue;
                if (g_tree_lookup(p->installed, f->path))
                        ck_assert(!now || S_ISDIR(now->node.mode));
                else if (!changes_type(p, f->path))
                        ck_assert(is_identical(f, now));
        }
}

/* Going back is interrupted too. With `edits`, only the replaced files are sure to return. */
static void go_back(const struct target_plan *first, GTree *disk, uint64_t *seed, bool edits) {
        g_autoptr(GTree) found = target_plan_found(first), from = NULL, to = NULL;

        target_plan_reverse(found, first->wanted, &from, &to);
        for (int round = 0; round < 2; round++) {
                TARGET_PLAN(plan);
                if (edits)
                        edit(disk, seed);
                g_autoptr(GTree) local = copy_of(disk, false);
                plan = target_plan_make(from, to, local);
                ck_assert(!plan.obstacle);
                check_nothing_is_lost(&plan);
                FOR_STEPS (s, &plan)
                        ck_assert(edits || !s->saves);
                carry_out(&plan, disk, round == 0 ? next_random(seed) % 4 : UINT64_MAX);
        }
        FOR_FILES (f, first->local) {
                const struct target_file *was = g_tree_lookup(found, f->path);
                if (!edits || (was && was->found == TARGET_REPLACED))
                        ck_assert(is_identical(f, g_tree_lookup(disk, f->path)));
        }
        ck_assert(edits || g_tree_nnodes(disk) == g_tree_nnodes(first->local));
}

static void turn(GTree **installed, GTree *tree, GTree *disk, uint64_t *seed) {
        g_autoptr(GTree) wanted = copy_of(tree, next_random(seed) % 4 != 0);
        g_autoptr(GTree) local = copy_of(disk, false);
        TARGET_PLAN(plan);
        TARGET_PLAN(again);

        plan = target_plan_make(*installed, wanted, local);
        if (plan.obstacle) {
                remove_below(disk, plan.obstacle);
                return;
        }
        check_nothing_is_lost(&plan);
        if (next_random(seed) % 3 == 0) {
                carry_out(&plan, disk, next_random(seed) % 8);
                go_back(&plan, disk, seed, next_random(seed) % 2);
                return;
        }
        carry_out(&plan, disk, UINT64_MAX);
        check_result(&plan, disk);
        again = target_plan_make(wanted, wanted, disk);
        ck_assert_uint_eq(again.n_steps, 0);
        g_tree_unref(*installed);
        *installed = g_tree_ref(wanted);
}

START_TEST(random_turns_lose_nothing_and_can_be_taken_back) {
        uint64_t seed = (uint64_t)_i;
        g_autoptr(GTree) installed = target_files_new();
        g_autoptr(GTree) tree = listing("", false), disk = listing("", false);

        for (int i = 0; i < 2000; i++) {
                for (uint64_t n = next_random(&seed) % 6; n > 0; n--)
                        edit(next_random(&seed) % 2 ? tree : disk, &seed);
                turn(&installed, tree, disk, &seed);
        }
}
END_TEST

static Suite *target_plan_suite(void) {
        const TTest *const tests[] = {the_plan_follows_the_table,
                                      local_changes_are_changed_removed_or_new};
        Suite *suite = suite_of("target_plan", tests, ARRAY_LEN(tests));
        TCase *seeds = tcase_create("seeds");

        tcase_set_timeout(seeds, HANGS_MS / 1000.0);
        tcase_add_loop_test(seeds, random_turns_lose_nothing_and_can_be_taken_back, 1, 9);
        suite_add_tcase(suite, seeds);
        return suite;
}
UNIT_SUITE(target_plan_suite)
