/* crash.c: see crash.h. */
#include "guardian/crash.h"

#include "base/thread.h"
#include "base/io.h"
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ucontext.h>
#include <time.h>
#include <unistd.h>

#define OTHERS_WAIT_S 5 /* for the thread that writes, should it hang */

/* Set before there are threads. */
static char path[PATH_MAX], path_before[PATH_MAX];
static struct trace_ring *ring;
static void (*tell)(int signal);

static _Atomic pid_t first; /* the thread that crashed first; 0: none */
static _Atomic bool written;

/* --- text without printf, which is not async-signal-safe */
struct text {
        char bytes[768];
        size_t len;
};

static void put(struct text *t, const char *s) {
        size_t n = strnlen(s, sizeof(t->bytes) - t->len);
        memcpy(t->bytes + t->len, s, n);
        t->len += n;
}

static void put_number(struct text *t, uint64_t v, unsigned base) {
        char reversed[24], digit[2] = "";
        unsigned n = 0;

        do {
                reversed[n++] = "0123456789abcdef"[v % base];
                v /= base;
        } while (v > 0);
        while (n > 0) {
                digit[0] = reversed[--n];
                put(t, digit);
        }
}

static void put_address(struct text *t, const char *what, uint64_t v) {
        put(t, what);
        put(t, "0x");
        put_number(t, v, 16);
}

static uint64_t instruction(const void *context) {
        const ucontext_t *u = context;
#if defined(__x86_64__)
        return (uint64_t)u->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
        return u->uc_mcontext.pc;
#else
        (void)u;
        return 0;
#endif
}

static void put_signal(struct text *t, int signal, const siginfo_t *info, const void *context) {
        const char *name = sigabbrev_np(signal); /* of a table */

        put(t, "signal ");
        put_number(t, (uint64_t)signal, 10);
        put(t, " (SIG");
        put(t, name ? name : "?");
        if (info->si_code <= 0) {
                put(t, "), sent by process ");
                put_number(t, (uint64_t)info->si_pid, 10);
        } else {
                put_address(t, "), address ", (uint64_t)(uintptr_t)info->si_addr);
        }
        put_address(t, ", instruction ", instruction(context));
        put(t, "\n");
}

static void put_process(struct text *t) {
        char name[17] = "";
        struct timespec now = {0};

        (void)prctl(PR_GET_NAME, name);
        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        put(t, "coteried " COTERIE_VERSION ", process ");
        put_number(t, (uint64_t)getpid(), 10);
        put(t, ", thread ");
        put_number(t, (uint64_t)gettid(), 10);
        put(t, " (");
        put(t, name);
        put(t, ")\nlast events, in seconds of the monotonic clock; now ");
        put_number(t, (uint64_t)now.tv_sec, 10);
        put(t, "\n");
}

static void write_file(struct text *t) {
        if (atomic_exchange(&written, true) || !ring)
                return;
        put_process(t);
        (void)rename(path, path_before);
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (fd < 0)
                return;
        (void)io_write_all(fd, t->bytes, t->len); /* about to end: nobody is left to tell */
        trace_dump(ring, fd);
        (void)close(fd);
}

static void on_assert(const char *message) {
        struct text t = {.len = 0};
        put(&t, message);
        put(&t, "\n");
        write_file(&t); /* abort(3) follows: the handler finds it written */
}

/* --- the handler */

static void take_course(int signal, const siginfo_t *info) {
        struct sigaction action = {.sa_handler = SIG_DFL};

        (void)sigaction(signal, &action, NULL);
        /* Sent by somebody, or by an instruction that is over: it does not come again by itself. */
        if (info->si_code <= 0 || signal == SIGTRAP || signal == SIGSYS)
                (void)raise(signal); /* as soon as this handler returns */
}

static void on_crash(int signal, siginfo_t *info, void *context) {
        pid_t self = gettid(), none = 0;
        int saved = errno;

        if (atomic_compare_exchange_strong(&first, &none, self)) {
                struct text t = {.len = 0};
                if (tell)
                        tell(signal);
                put_signal(&t, signal, info, context);
                write_file(&t);
        } else if (none != self) {
                struct timespec wait = {.tv_sec = OTHERS_WAIT_S};
                (void)nanosleep(&wait, NULL);
        }
        take_course(signal, info);
        errno = saved;
}

void crash_watch(const struct crash_config *config) {
        static const int signals[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP, SIGSYS, SIGQUIT};
        struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = (int)(SA_SIGINFO | SA_ONSTACK)}, was;

        (void)snprintf(path, sizeof(path), "%s/" CRASH_FILE, config->directory);
        (void)snprintf(path_before, sizeof(path_before), "%s/" CRASH_FILE ".1", config->directory);
        ring = config->trace;
        tell = config->told;
        base_assert_hook = on_assert;
        altstack_set();
        for (size_t i = 0; i < ARRAY_LEN(signals); i++)
                if (sigaction(signals[i], NULL, &was) == 0 && !(was.sa_flags & SA_SIGINFO) && was.sa_handler == SIG_DFL)
                        (void)sigaction(signals[i], &action, NULL);
}

void crash_forget(void) {
        base_assert_hook = NULL;
        ring = NULL;
        tell = NULL;
}
