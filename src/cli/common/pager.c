/* pager.c: see pager.h. */
#include "pager.h"

#include "color.h"
#include "typed.h"

#include "base/child.h"

#include <fcntl.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <unistd.h>

#define DEFAULT_PAGER "less"
/* The shell outlives ^C as its pager does, and copies the output if the pager cannot be run. */
#define SCRIPT                                                                                     \
        "trap : INT QUIT; command eval \"$1\"; s=$?; case $s in 126|127) exec cat; esac; exit $s"

static struct {
        pid_t pid;          /* 0: none runs */
        int output, errors; /* the original descriptors; errors is -1 unless it was replaced */
        sigset_t mask;      /* the original one */
} pager;

static const char *pager_command(void) {
        const char *command = getenv("PAGER");

        if (!terminal_is_capable() || tcgetpgrp(STDOUT_FILENO) != getpgrp())
                return NULL;
        /* NOLINTBEGIN(clang-analyzer-security.ArrayBound): strspn stays within the string. */
        if (command)
                return command[strspn(command, " \t")] ? command : NULL;
        /* NOLINTEND(clang-analyzer-security.ArrayBound) */
        g_autofree char *found = g_find_program_in_path(DEFAULT_PAGER);
        return found ? DEFAULT_PAGER : NULL;
}

static errint_t start(const char *command, int input) {
        char **env = g_environ_setenv(g_get_environ(), "LESS", "FRX", FALSE);

        if (getenv("SUDO_UID")) /* permission to read the log is not one for a root shell */
                env = g_environ_setenv(env, "LESSSECURE", "1", FALSE);
        const struct child c = {.argv = CHILD_ARGV("sh", "-c", SCRIPT, "PAGER", command),
                                .program = "/bin/sh",
                                .env = env,
                                .fds = {input},
                                .isolated = true};
        const errint_t r = child_start(&c, &pager.pid);
        g_strfreev(env);
        return r;
}

/* Blocked, not ignored: diff(1) inherits that too, and pager_end can still act on them. */
static void block_signals(void) {
        static const int numbers[] = {SIGINT, SIGQUIT, SIGTERM, SIGPIPE};
        sigset_t set;

        (void)sigemptyset(&set); /* these calls cannot fail */
        for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
                (void)sigaddset(&set, numbers[i]);
        (void)pthread_sigmask(SIG_BLOCK, &set, &pager.mask);
}

static bool take_signal(int number) {
        sigset_t set;

        (void)sigemptyset(&set);
        (void)sigaddset(&set, number);
        return sigtimedwait(&set, NULL, &(struct timespec){0}) == number;
}

void pager_begin(const struct cli *cli) {
        const char *command = pager_command();
        int ends[2];

        if (!command || cli->no_pager || !cli_is_typed(cli) || pipe2(ends, O_CLOEXEC) < 0)
                return;
        cleanup_fd int reader = ends[0], writer = ends[1];
        cleanup_fd int output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
        cleanup_fd int held = isatty(STDERR_FILENO) ? memfd_create("errors", MFD_CLOEXEC) : -1;
        (void)fflush(stdout); /* main checks the stream */
        block_signals();      /* before the pager can invite a key */
        if (output < 0 || start(command, reader) < 0) {
                (void)pthread_sigmask(SIG_SETMASK, &pager.mask, NULL);
                return;
        }
        pager.output = steal_fd(&output);
        pager.errors = held >= 0 ? fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0) : -1;
        (void)dup2(writer, STDOUT_FILENO); /* both are open */
        if (pager.errors >= 0)
                (void)dup2(held, STDERR_FILENO);
}

bool pager_was_quit(void) {
        return pager.pid != 0 && ferror(stdout);
}

int pager_destination(void) {
        return pager.pid != 0 ? pager.output : STDOUT_FILENO;
}

static void restore(int *saved, int fd) {
        (void)dup2(*saved, fd); /* both are open */
        cleanup_fdp_(saved);
}

static void release_messages(void) {
        g_autoptr(GMappedFile) held = g_mapped_file_new_from_fd(STDERR_FILENO, FALSE, NULL);

        restore(&pager.errors, STDERR_FILENO);
        if (held && g_mapped_file_get_length(held) > 0)
                (void)fwrite(g_mapped_file_get_contents(held), 1, g_mapped_file_get_length(held),
                             stderr);
}

int pager_end(const struct cli *cli, int exit) {
        if (pager.pid == 0)
                return exit;
        (void)fflush(stdout); /* it fails if the user has quit, which is no error */
        __fpurge(stdout);
        clearerr(stdout);
        restore(&pager.output, STDOUT_FILENO);
        const int status = child_wait(pager.pid);
        pager.pid = 0;
        if (pager.errors >= 0)
                release_messages();
        (void)take_signal(SIGPIPE);
        if (status == 0) { /* it has dealt with these keys; otherwise they end this process too */
                (void)take_signal(SIGINT);
                (void)take_signal(SIGQUIT);
        }
        (void)pthread_sigmask(SIG_SETMASK, &pager.mask, NULL);
        if (status == 0)
                return exit;
        return cli_fail(cli, exit ?: CTL_FAILED,
                        "the pager has failed; correct PAGER, or set it to nothing for no pager");
}
