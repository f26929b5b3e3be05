/* unit.c: see unit.h. */
#include "unit.h"

#include "base/invariant.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SUITES_MAX 64u
#define TIMEOUT_S  "600"
#define MARKS_APART 1000u

static Suite *(*makers[SUITES_MAX])(void);
static size_t n_makers;

const bool invariants_are_checked = true;

/* Every assertion that holds writes its place to a file, for the report of a crash. In long loops that takes most of the time, so
 * there only one in MARKS_APART does. */
void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line) {
        static _Thread_local uint64_t marks;
        if (++marks < MARKS_APART || marks % MARKS_APART == 0)
                __real__mark_point(file, line);
}

/* libcheck selects only whole suites and cases. COTERIE_ONLY names one test, and COTERIE_LIST prints the names instead of running any. */
void __real__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end);
void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end);
void __wrap__tcase_add_test(TCase *tc, const TTest *test, int signal, int exit_value, int start, int end) {
        const char *only = getenv("COTERIE_ONLY");
        if (getenv("COTERIE_LIST"))
                puts(test->name);
        else if (!only || strcmp(only, test->name) == 0)
                __real__tcase_add_test(tc, test, signal, exit_value, start, end);
}

void unit_add(Suite *(*make)(void)) {
        if (n_makers == SUITES_MAX)
                abort();
        makers[n_makers++] = make;
}

int unit_run(void) {
        if (n_makers == 0)
                return EXIT_FAILURE;
        (void)setenv("CK_DEFAULT_TIMEOUT", TIMEOUT_S, 0);
        SRunner *runner = srunner_create(makers[0]());
        for (size_t i = 1; i < n_makers; i++)
                srunner_add_suite(runner, makers[i]());
        return unit_run_suites(runner);
}

int unit_run_suites(SRunner *runner) {
        bool failed = false;
        if (!getenv("COTERIE_LIST")) {
                srunner_run_all(runner, CK_ENV);
                failed = srunner_ntests_failed(runner) > 0 || srunner_ntests_run(runner) == 0;
        }
        srunner_free(runner);
        return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

bool unit_needs(bool met, const char *what) {
        if (!met) {
                printf("skipped  %s  needs %s\n", tcase_name(), what);
                (void)fflush(stdout);
        }
        return met;
}

int unit_volume(int small, int large) { return getenv("COTERIE_LONG") ? large : small; }

Suite *suite_of(const char *name, const TTest *const *tests, size_t n) {
        Suite *s = suite_create(name);
        TCase *tc = tcase_create(name);

        for (size_t i = 0; i < n; i++)
                tcase_add_test(tc, tests[i]);
        suite_add_tcase(s, tc);
        return s;
}

uint64_t next_random(uint64_t *seed) {
        uint64_t z = *seed += UINT64_C(0x9e3779b97f4a7c15);
        z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
        z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
        return z ^ (z >> 31);
}
