/* What a process leaves behind that crashes: in a child each time, whose threads have an altstack as the daemon's do. */
#include "guardian/crash.h"

#include "base/thread.h"
#include "unit.h"
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED 1 /* its own handlers stay */
#else
#define SANITIZED 0
#endif

static char dir[64], file[96];

static void crash_setup(void) {
        (void)snprintf(dir, sizeof(dir), "/tmp/coterie-crash.XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(file, sizeof(file), "%s/" CRASH_FILE, dir);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw) {
        (void)st, (void)type, (void)ftw;
        return remove(path);
}

static void crash_teardown(void) {
        (void)nftw(dir, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

/* --- ways to die */

static void *touch_nothing(void *arg) {
        (void)arg;
        altstack_set();
        int *volatile nowhere = (int *)16; /* an address that the file must tell */
        *nowhere = 1;
        return NULL;
}

static _Atomic unsigned depth_max = UINT32_MAX; /* never reached */
static unsigned deeper(unsigned n) {
        volatile char room[4096];
        memset((char *)room, (int)n, sizeof(room));
        return (n < atomic_load(&depth_max) ? deeper(n + 1) : 0) + (unsigned)room[n % sizeof(room)];
}

static void *overflow(void *arg) {
        (void)arg;
        altstack_set();
        (void)deeper(0);
        return NULL;
}

static void *overflow_bare(void *arg) {
        (void)arg;
        (void)deeper(0);
        return NULL;
}

static void *assert_wrongly(void *arg) {
        (void)arg;
        altstack_set();
        PRE(dir[0] == '\0');
        return NULL;
}

static void *raise_abort(void *arg) {
        (void)arg;
        abort();
}

static void *send_quit(void *arg) {
        (void)arg;
        (void)kill(getpid(), SIGQUIT);
        (void)pause();
        return NULL;
}

static void *read_truncated(void *arg) {
        altstack_set();
        int fd = memfd_create("cut", MFD_CLOEXEC);
        const char *p = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
        return *(const volatile char *)p ? arg : NULL;
}

static _Atomic int told_fd = -1;
static void told(int number) {
        uint8_t byte = (uint8_t)number;
        (void)!write(atomic_load(&told_fd), &byte, 1);
}

static _Noreturn void child(void *(*die)(void *), unsigned threads, int fd) {
        static struct trace_ring *ring;
        pthread_t t[8];

        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        (void)signal(SIGQUIT, SIG_DFL); /* a shell ignores it for its background jobs */
        ring = trace_ring_new();
        for (unsigned i = 0; i < TRACE_SLOTS + 10; i++)
                trace_at(ring, UINT64_C(1000000000) * i, "event number %u of the ring", i);
        atomic_store(&told_fd, fd);
        (void)close(STDERR_FILENO); /* an assertion's line */
        crash_watch(&(struct crash_config){.directory = dir, .trace = ring, .told = told});
        for (unsigned i = 0; i < threads; i++)
                (void)pthread_create(&t[i], NULL, die, NULL);
        for (unsigned i = 0; i < threads; i++)
                (void)pthread_join(t[i], NULL);
        _exit(0);
}

/* Returns the signal that ended it; ret_told: what was told before. */
static int crash(void *(*die)(void *), unsigned threads, uint8_t *ret_told) {
        int fds[2], status;
        uint8_t byte = 0;

        ck_assert_int_eq(pipe2(fds, O_CLOEXEC), 0);
        pid_t pid = fork();
        ck_assert_int_ge(pid, 0);
        if (pid == 0)
                child(die, threads, fds[1]);
        (void)close(fds[1]);
        if (read(fds[0], &byte, 1) != 1)
                byte = 0;
        (void)close(fds[0]);
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        *ret_told = byte;
        return WIFSIGNALED(status) ? WTERMSIG(status) : -WEXITSTATUS(status);
}

static char text[1024 * 1024];
static const char *left(void) {
        struct stat st;
        cleanup_fd int fd = open(file, O_RDONLY | O_CLOEXEC);

        if (fd < 0)
                return NULL;
        ck_assert_int_eq(fstat(fd, &st), 0);
        ck_assert_uint_eq(st.st_mode & 07777, 0600);
        ck_assert_int_lt(st.st_size, TRACE_SLOTS * (TRACE_TEXT + 40) + 1024);
        ssize_t n = read(fd, text, sizeof(text) - 1);
        ck_assert_int_eq(n, st.st_size);
        text[n] = '\0';
        return text;
}

static void expect_ring(const char *s) {
        ck_assert_msg(s != NULL, "nothing was left");
        ck_assert_msg(strstr(s, "coteried ") && strstr(s, ", thread "), "%.300s", s);
        ck_assert(strstr(s, "\n4105.000000000 event number 4105 of the ring\n") != NULL);
        ck_assert(strstr(s, "\n10.000000000 event number 10 of the ring\n") != NULL);
        ck_assert(strstr(s, "event number 9 of the ring\n") == NULL);
}

START_TEST(a_fault_leaves_the_ring) {
        uint8_t first;
        if (!unit_needs(!SANITIZED, "a build without sanitizers"))
                return;
        ck_assert_int_eq(crash(touch_nothing, 1, &first), SIGSEGV);
        ck_assert_int_eq(first, SIGSEGV);
        expect_ring(left());
        ck_assert_msg(strncmp(text, "signal 11 (SIGSEGV), address 0x10, instruction 0x", 49) == 0, "%.100s", text);
}
END_TEST

START_TEST(so_does_a_stack_that_overflows) {
        uint8_t first;
        if (!unit_needs(!SANITIZED, "a build without sanitizers"))
                return;
        ck_assert_int_eq(crash(overflow, 1, &first), SIGSEGV);
        ck_assert_int_eq(first, SIGSEGV);
        expect_ring(left());
}
END_TEST

/* That the test before would notice. */
START_TEST(without_an_altstack_it_does_not) {
        uint8_t first;
        if (!unit_needs(!SANITIZED, "a build without sanitizers"))
                return;
        ck_assert_int_eq(crash(overflow_bare, 1, &first), SIGSEGV);
        ck_assert_int_eq(first, 0);
        ck_assert_ptr_null(left());
}
END_TEST

START_TEST(a_bus_error_too) {
        uint8_t first;
        if (!unit_needs(!SANITIZED, "a build without sanitizers"))
                return;
        ck_assert_int_eq(crash(read_truncated, 1, &first), SIGBUS);
        expect_ring(left());
}
END_TEST

START_TEST(a_failed_assertion_says_which) {
        uint8_t first;
        ck_assert_int_eq(crash(assert_wrongly, 1, &first), SIGABRT);
        expect_ring(left());
        ck_assert_msg(strncmp(text, "precondition failed: dir[0] == '\\0' (", 36) == 0, "%.100s", text);
}
END_TEST

START_TEST(an_abort_and_a_signal_that_was_sent) {
        uint8_t first;
        char who[64];
        ck_assert_int_eq(crash(raise_abort, 1, &first), SIGABRT);
        expect_ring(left());
        ck_assert_int_eq(crash(send_quit, 1, &first), SIGQUIT);
        ck_assert_int_eq(first, SIGQUIT);
        expect_ring(left());
        (void)snprintf(who, sizeof(who), "signal 3 (SIGQUIT), sent by process ");
        ck_assert_msg(strncmp(text, who, strlen(who)) == 0, "%.100s", text);
        (void)snprintf(file, sizeof(file), "%s/" CRASH_FILE ".1", dir);
        expect_ring(left());
        ck_assert_msg(strncmp(text, "signal 6 (SIGABRT)", 18) == 0, "the one before is kept: %.100s", text);
}
END_TEST

START_TEST(threads_that_crash_together_leave_one_whole_file) {
        uint8_t first;
        if (!unit_needs(!SANITIZED, "a build without sanitizers"))
                return;
        for (unsigned i = 0; i < 20; i++) {
                ck_assert_int_eq(crash(touch_nothing, 8, &first), SIGSEGV);
                expect_ring(left());
        }
}
END_TEST

static Suite *suite_crash(void) {
        const TTest *const tests[] = {a_fault_leaves_the_ring,
                                      so_does_a_stack_that_overflows,
                                      without_an_altstack_it_does_not,
                                      a_bus_error_too,
                                      a_failed_assertion_says_which,
                                      an_abort_and_a_signal_that_was_sent,
                                      threads_that_crash_together_leave_one_whole_file};
        Suite *s = suite_create("crash");
        TCase *c = tcase_create("crash");
        tcase_add_checked_fixture(c, crash_setup, crash_teardown);
        for (size_t i = 0; i < ARRAY_LEN(tests); i++)
                tcase_add_test(c, tests[i]);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite_crash)
