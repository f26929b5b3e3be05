/* caller.c: the names of calling processes, of which descriptors are kept. */
#include "admin/caller.h"

#include "unit.h"
#include <dirent.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static void expect_name(pid_t pid, const char *name) {
        char program[LIMIT_PROGRAM + 1] = "";

        caller_program(pid, program);
        ck_assert_str_eq(program, name);
}

static size_t descriptors(void) {
        DIR *d = opendir("/proc/self/fd");
        size_t n = 0;

        if (!d)
                abort();
        while (readdir(d))
                n++;
        ck_assert_int_eq(closedir(d), 0);
        return n;
}

START_TEST(a_new_name_is_seen_at_once) {
        ck_assert_int_eq(prctl(PR_SET_NAME, "before"), 0);
        expect_name(getpid(), "before");
        ck_assert_int_eq(prctl(PR_SET_NAME, "after"), 0);
        expect_name(getpid(), "after");
}
END_TEST

START_TEST(ended_processes_have_no_name_and_leak_nothing) {
        pid_t children[3 * CALLER_KEPT_MAX];
        size_t before = descriptors();

        ck_assert_int_eq(prctl(PR_SET_NAME, "child"), 0);
        for (size_t i = 0; i < ARRAY_LEN(children); i++) {
                children[i] = fork();
                ck_assert_int_ge(children[i], 0);
                while (children[i] == 0)
                        (void)pause();
                expect_name(children[i], "child");
        }
        ck_assert_uint_le(descriptors(), before + CALLER_KEPT_MAX);
        for (size_t i = 0; i < ARRAY_LEN(children); i++) {
                ck_assert_int_eq(kill(children[i], SIGKILL), 0);
                ck_assert_int_eq(waitpid(children[i], NULL, 0), children[i]);
                expect_name(children[i], "");
        }
        ck_assert_uint_le(descriptors(), before);
}
END_TEST

static int32_t group_of(pid_t pid) {
        struct op_caller caller = {.pid = pid};

        caller_identify(&caller);
        ck_assert_int_eq(caller.pid, pid);
        return caller.facts.group;
}

START_TEST(facts_are_read_once_and_end_with_their_process) {
        const pid_t child = fork();

        ck_assert_int_ge(child, 0);
        if (child == 0)
                for (;;)
                        (void)pause();
        ck_assert_int_eq(setpgid(child, child), 0);
        ck_assert_int_eq(group_of(child), child);
        ck_assert_int_eq(setpgid(child, getpgrp()), 0);
        ck_assert_int_eq(group_of(child), child);
        ck_assert_int_eq(kill(child, SIGKILL), 0);
        ck_assert_int_eq(waitpid(child, NULL, 0), child);
        ck_assert_int_eq(group_of(child), 0);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {facts_are_read_once_and_end_with_their_process,
                                      a_new_name_is_seen_at_once,
                                      ended_processes_have_no_name_and_leak_nothing};
        return suite_of("caller", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
