/* test_credentials.c: which capabilities of a caller count in the daemon's permission checks. */
#include "edge.h"
#include "unit.h"

#include <sched.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *standing(pid_t pid, uint32_t uid) {
        struct fs_credentials who;

        if (!edge_reply_ops.credentials(&(struct fs_caller){.pid = pid, .uid = uid}, 1000, &who))
                return "unknown";
        free(who.groups);
        return who.capabilities != 0 ? "capable" : "ordinary";
}

START_TEST(a_request_of_another_user_gets_no_capability_of_the_process) {
        ck_assert_str_eq(standing(getpid(), 0), "capable");
        ck_assert_str_eq(standing(getpid(), 1000), "unknown");
}
END_TEST

START_TEST(capabilities_end_at_the_user_namespace) {
        const pid_t child = fork();
        int status = 0;

        ck_assert_int_ge(child, 0);
        if (child == 0)
                _exit(unshare(CLONE_NEWUSER) < 0 || raise(SIGSTOP) != 0);
        ck_assert_int_eq(waitpid(child, &status, WUNTRACED), child);
        if (!unit_needs(WIFSTOPPED(status), "user namespaces"))
                return;
        const char *found = standing(child, 0);
        ck_assert_int_eq(kill(child, SIGKILL), 0);
        ck_assert_int_eq(waitpid(child, NULL, 0), child);
        ck_assert_str_eq(found, "ordinary");
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {a_request_of_another_user_gets_no_capability_of_the_process,
                                capabilities_end_at_the_user_namespace};

        return suite_of("fuse.credentials", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
