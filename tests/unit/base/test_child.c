#include "base/child.h"
#include "base/io.h"
#include "unit.h"

#include <unistd.h>

static int go_on(void *ctx) {
        (void)ctx;
        return 0;
}

static bool is_silent(void *fd) {
        return !io_is_readable(*(int *)fd, 0);
}

START_TEST(reports_status_and_output) {
        char text[8];
        const struct child c = {.argv = CHILD_ARGV("sh", "-c", "echo a >&2; seq 100000; exit 7"),
                                .output = text,
                                .output_size = sizeof(text)};
        int status = 0;

        (void)signal(SIGCHLD, SIG_IGN);
        child_init();
        ck_assert_int_eq(child_run(&c, &status), 0);
        ck_assert_int_eq(status, W_EXITCODE(7, 0));
        ck_assert_str_eq(text, "a\n1\n2\n3");
        ck_assert_int_eq(child_run(&(struct child){.argv = CHILD_ARGV("/no/such")}, NULL), -ENOENT);
}
END_TEST

START_TEST(is_reaped_after_its_deadline) {
        const struct child c = {.argv = CHILD_ARGV("sleep", "100"), .timeout_ms = 1};

        ck_assert_int_eq(child_run(&c, NULL), -ETIMEDOUT);
        ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
}
END_TEST

START_TEST(is_canceled_with_its_group) {
        int ends[2];
        char text[8];
        size_t n = 0;

        ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
        cleanup_fd int in = ends[0], out = ends[1];
        const struct child c = {
                .argv = CHILD_ARGV("sh", "-c", "(sleep 20; echo alive) & echo; wait"),
                .fds = {CHILD_NULL, out},
                .run = go_on,
                .own_group = true,
                .tick = is_silent,
                .ctx = &in};
        ck_assert_int_eq(child_run(&c, NULL), -ECANCELED);
        cleanup_fdp_(&out);
        ck_assert_int_eq(io_read_all(in, text, sizeof(text), &n), 0);
        ck_assert_uint_eq(n, 1);
}
END_TEST

START_TEST(is_isolated_on_request) {
        cleanup_fd int stray = dup2(STDERR_FILENO, 77);
        struct child c = {.argv = CHILD_ARGV("sh", "-c", "test -e /dev/fd/77 || kill -USR1 $$")};
        const sighandler_t before = signal(SIGUSR1, SIG_IGN);
        int status = -1;

        ck_assert_int_eq(stray, 77);
        ck_assert_int_eq(child_run(&c, &status), 0);
        ck_assert_int_eq(status, 0);
        c.isolated = true;
        ck_assert_int_eq(child_run(&c, &status), 0);
        ck_assert_int_eq(status, W_EXITCODE(0, SIGUSR1));
        (void)signal(SIGUSR1, before);
}
END_TEST

START_TEST(a_script_needs_no_interpreter_line) {
        char path[] = "./script-XXXXXX";
        int status = -1;

        ck_assert_int_eq(close(mkstemp(path)), 0);
        ck_assert_int_eq(
                io_replace(AT_FDCWD, path, "exit $1\n", 8, (struct io_options){.mode = 0700}), 0);
        errint_t r = child_run(&(struct child){.argv = CHILD_ARGV(path, "3")}, &status);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(r, 0);
        ck_assert_int_eq(status, W_EXITCODE(3, 0));
}
END_TEST

static Suite *suite_child(void) {
        const TTest *const tests[] = {reports_status_and_output, is_reaped_after_its_deadline,
                                      is_canceled_with_its_group, is_isolated_on_request,
                                      a_script_needs_no_interpreter_line};
        return suite_of("child", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_child)
