/* command.c: see command.h. The output goes to a file in memory: with a pipe, a daemon that the
 * command starts would get SIGPIPE later. */
#include "command.h"

#include "base/env.h"
#include "base/io.h"
#include "base/text.h"

#include <glib.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS        10U
#define POLLS_PER_TICK 10U
#define REAP_POLLS     200U /* a process in state D outlasts SIGKILL */

static _Noreturn void run_child(const struct command *c, int output, pid_t parent) {
        const int null = open("/dev/null", O_RDONLY | O_CLOEXEC);

        (void)setpgid(0, 0);
        if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(output, STDOUT_FILENO) < 0 ||
            dup2(output, STDERR_FILENO) < 0 || chdir("/") < 0 ||
            (c->prepare && !c->prepare(c->ctx)))
                _exit(126);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() == parent)
                (void)execl("/bin/sh", "sh", "-c", c->text, (char *)NULL);
        _exit(127);
}

/* Frees all but the tail of the output, and returns where that begins. */
static off_t trim(int output) {
        struct stat st;

        if (fstat(output, &st) < 0 || st.st_size <= COMMAND_OUTPUT_MAX)
                return 0;
        const off_t start = st.st_size - COMMAND_OUTPUT_MAX;
        (void)fallocate(output, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, start);
        return start;
}

static void take_output(int output, char ret[COMMAND_OUTPUT_MAX + 1]) {
        g_autoptr(GString) text = g_string_new(NULL);
        uint8_t raw[COMMAND_OUTPUT_MAX];
        size_t n = 0;

        (void)fcntl(output, F_ADD_SEALS, F_SEAL_GROW);
        (void)io_pread_all(output, raw, sizeof(raw), (uint64_t)trim(output), &n); /* or none */
        for (size_t at = 0, unit = 0; at < n; at += MAX_OF(unit, (size_t)1)) {
                unit = raw[at] == '\n' ? 1 : text_unit(raw + at, n - at);
                if (unit > 0)
                        g_string_append_len(text, (const char *)raw + at, (gssize)unit);
                else if (raw[at] == '\t')
                        g_string_append_c(text, ' ');
                else if (raw[at] != '\r')
                        g_string_append_printf(text, "\\x%02x", raw[at]);
        }
        const char *start = g_strchomp(text->str);
        for (size_t len = strlen(start); len > COMMAND_OUTPUT_MAX || (*start & 0xc0) == 0x80; len--)
                start++;
        (void)g_strlcpy(ret, start, COMMAND_OUTPUT_MAX + 1);
}

static void kill_group(pid_t child) {
        (void)kill(-child, SIGKILL);
        for (unsigned i = 0; i < REAP_POLLS && waitpid(child, NULL, WNOHANG) == 0; i++)
                g_usleep(POLL_MS * 1000);
}

static void supervise(const struct command *c, pid_t child, int output, struct command_result *r) {
        const uint64_t deadline = env_now_ms() + c->timeout_ms;
        int status = -1;

        for (unsigned i = 1; waitpid(child, &status, WNOHANG) == 0; i++) {
                if (env_now_ms() >= deadline) {
                        (void)snprintf(r->reason, sizeof(r->reason), "did not finish within %.4g s",
                                       (double)c->timeout_ms / 1000);
                        kill_group(child);
                        return;
                }
                if (i % POLLS_PER_TICK == 0 && c->tick && !c->tick(c->ctx)) {
                        r->end = COMMAND_CANCELED;
                        kill_group(child);
                        return;
                }
                (void)trim(output);
                g_usleep(POLL_MS * 1000);
        }
        if (status == 0)
                r->end = COMMAND_SUCCEEDED;
        else if (WIFEXITED(status))
                (void)snprintf(r->reason, sizeof(r->reason), "exited with status %d",
                               WEXITSTATUS(status));
        else
                (void)snprintf(r->reason, sizeof(r->reason), "was killed by signal %d",
                               WTERMSIG(status));
}

void command_run(const struct command *c, struct command_result *ret) {
        cleanup_fd int output = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);
        const pid_t parent = getpid();

        *ret = (struct command_result){.end = COMMAND_FAILED};
        (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit status */
        (void)fflush(stdout);
        const pid_t child = output < 0 ? -1 : fork();
        if (child == 0)
                run_child(c, output, parent);
        if (child < 0) {
                (void)snprintf(ret->reason, sizeof(ret->reason), "could not be started: %s",
                               strerror(errno));
                return;
        }
        (void)setpgid(child, child); /* whichever of the two comes first */
        supervise(c, child, output, ret);
        take_output(output, ret->output);
}
