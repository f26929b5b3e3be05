#include "base/child.h"
#include "base/proc.h"
#include "base/thread.h"
#include "unit.h"

#include <glib.h>
#include <sys/prctl.h>
#include <unistd.h>

static void check_self(const char *name, uint64_t started) {
        cleanup_fd int fd = proc_state_open();
        const struct proc_status status = proc_peek(gettid());
        char seen[PROC_NAME_SIZE] = "";
        uint64_t ticks = 0;

        ck_assert(proc_name(gettid(), seen) == 0 && strcmp(seen, name) == 0);
        ck_assert(proc_start_time(gettid(), &ticks) == 0 && ticks == started);
        ck_assert(status.thread_group == getpid() && status.parent == getppid());
        ck_assert(status.state == 'R' && proc_state_read(fd) == 'R' && !status.killed);
}

/* The name is the only part of these files that a process chooses. */
static void *try_names(void *unused) {
        static const char *const pieces[] = {
                ")",  "(",    " ", ") Z 1", "\n", "\nPPid:\t9", "\nState:\tZ", "\nSigPnd:fff",
                "\\", "\xff", ""};
        g_autoptr(GRand) random = g_rand_new_with_seed(1);
        uint64_t started = 0;

        ck_assert(proc_start_time(gettid(), &started) == 0 && started > 0);
        check_self("first", started);
        for (int i = 0; i < 300; i++) {
                char name[PROC_NAME_SIZE] = "";
                for (int k = 0; k < i % 6; k++)
                        (void)g_strlcat(name, pieces[g_rand_int(random) % ARRAY_LEN(pieces)],
                                        sizeof(name));
                ck_assert_int_eq(prctl(PR_SET_NAME, name), 0);
                check_self(name, started);
        }
        return unused;
}

START_TEST(a_name_changes_no_other_field) {
        pthread_t thread;

        ck_assert_int_eq(thread_start("first", try_names, NULL, &thread), 0);
        ck_assert_int_eq(pthread_join(thread, NULL), 0);
}
END_TEST

START_TEST(a_zombie_is_not_gone) {
        struct proc_status status;
        siginfo_t info;
        pid_t pid = 0;

        ck_assert_int_eq(child_start(&(struct child){.argv = CHILD_ARGV("true")}, &pid), 0);
        ck_assert_int_eq(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT), 0);
        ck_assert(proc_peek(pid).state == 'Z');
        ck_assert_int_eq(child_wait(pid), 0);
        ck_assert_int_eq(proc_status(pid, &status), -ESRCH);
        ck_assert_int_eq(proc_status(0, &status), -ENOENT); /* a caller in another PID namespace */
}
END_TEST

static Suite *suite_proc(void) {
        const TTest *const tests[] = {a_name_changes_no_other_field, a_zombie_is_not_gone};
        return suite_of("proc", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_proc)
