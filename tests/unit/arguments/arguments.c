/* arguments.c: the command line parser of `coterie`. */
#include "unit.h"

#include "arguments_rig.h"

/* "SUBCOMMAND|OPERAND|…|to=VALUE", or the error up to the usage. Words are separated by spaces. */
static void expect(const char *line, const char *wanted) {
        g_auto(GStrv) argv = g_strsplit(line, " ", -1);
        CLEANUP(arguments_done) struct arguments a = {0};
        g_autofree char *error = arguments_parse(&rig_command, argv, NULL, &a);

        if (error) {
                error[strcspn(error, ";")] = '\0';
                ck_assert_str_eq(error, wanted);
                return;
        }
        ck_assert(!a.help);
        g_autofree char *words = g_strjoinv("|", a.words);
        const char *to = arg_text(&a, "--to");
        g_autofree char *got = g_strconcat(a.command->name, "|", words, to ? "|to=" : "", to, NULL);
        ck_assert_str_eq(got, wanted);
}

START_TEST(options_stand_anywhere_before_two_dashes) {
        expect("copy a --to x b", "copy|a|b|to=x");
        expect("--to copy copy a --to=y", "copy|a|to=y");
        expect("copy -- --to --help --", "copy|--to|--help|--");
        expect("-- copy -a", "copy|-a");
        expect("outer inner", "inner|");
        expect("outer -- inner", "outer|inner");
        expect("copy a --since 1h ago", "copy|a");
        expect("copy a --to=--dry-run", "copy|a|to=--dry-run");
        expect("set k -5", "set|k|-5");
        expect("set k --", "set|k|--");
        expect("set -- k --json", "set|k|--json");
        expect("log --tag t a -n -- b", "log|a|-n|--|b");
}
END_TEST

START_TEST(errors_name_the_cause) {
        static const char *const no_values[] = {"--dry-run", "-d", "--to=x", "--wait",
                                                "--json",    "--", "",       "-n"};

        for (size_t i = 0; i < ARRAY_LEN(no_values); i++) {
                g_autofree char *line = g_strconcat("copy a --to ", no_values[i], NULL);
                expect(line, "--to needs a value");
        }
        expect("log --tag --typo", "--tag needs a value");
        expect("copy a --dry-run=no", "--dry-run takes no value");
        expect("copy a --wait", "copy does not take --wait");
        expect("copy a -n 10", "-n: bad value \"10\"");
        expect("copy a --order c", "--order: bad value \"c\"");
        expect("copy -", "unknown option \"-\"");
        expect("- copy", "unknown option \"-\"");
        expect("copy a ", "an argument is empty");
        expect("copy", "FROM is missing");
        expect("log", "--tag TAG is missing");
        expect("lock a --", "\"-- COMMAND\" is missing");
        expect("lock a b", "unexpected argument \"b\"");
        expect("-n 1", "a subcommand is missing");
        expect("move", "unknown subcommand \"move\"");
}
END_TEST

START_TEST(random_lines_keep_the_invariants) {
        g_auto(GStrv) words = g_strsplit(
                "copy,lock,set,log,outer,inner,a,b,3,5s,ago,,-,--,--,-x,--x\n,--to,--to=a,--to=,-d,"
                "--dry-run,--since,--order,--wait,--wait=5s,--tag,--tag=t,-n,-n=3,--json,-h,--global",
                ",", -1);
        const size_t choices = g_strv_length(words);
        uint64_t seed = 1;
        size_t accepted = 0;

        for (size_t round = 0; round < 20000; round++) {
                char *argv[8] = {words[next_random(&seed) % 6]};
                for (size_t i = next_random(&seed) % 6; i > 0; i--)
                        argv[i] = words[next_random(&seed) % choices];
                accepted += rig_check(argv);
        }
        ck_assert_uint_gt(accepted, 1000);
        ck_assert_uint_lt(accepted, 19000);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {options_stand_anywhere_before_two_dashes,
                                      errors_name_the_cause, random_lines_keep_the_invariants};
        return suite_of("arguments", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
