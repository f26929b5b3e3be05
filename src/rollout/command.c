/* command.c: see command.h. The output goes to a file in memory: with a pipe, a daemon that the
 * command starts would get SIGPIPE later. */
#include "rollout/command.h"

#include "base/child.h"
#include "base/io.h"
#include "base/text.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#define TICK_MS    100U
#define USUAL_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

struct running {
        const struct command *command;
        int output, unprepared; /* the second is an eventfd */
        unsigned ticks;
};

static int prepare(void *running) {
        const struct running *r = running;
        const struct command *c = r->command;

        if (chdir("/") == 0 && (!c->prepare || c->prepare(c->ctx)))
                return 0;
        (void)eventfd_write(r->unprepared, 1); /* or the status alone tells of it */
        return 126;
}

/* Frees all but the tail of the output, and returns where that begins. */
static off_t trim(int output) {
        struct stat st;

        if (output < 0 || fstat(output, &st) < 0 || st.st_size <= COMMAND_WHOLE_MAX)
                return 0;
        const off_t start = st.st_size - COMMAND_WHOLE_MAX;
        (void)fallocate(output, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, start);
        return start;
}

static void take_output(int output, char ret[COMMAND_OUTPUT_MAX + 1], char **ret_whole) {
        g_autoptr(GString) text = g_string_new(NULL);
        g_autofree uint8_t *raw = g_malloc(COMMAND_WHOLE_MAX);
        size_t n = 0;

        (void)fcntl(output, F_ADD_SEALS, F_SEAL_GROW);
        const off_t skipped = trim(output);
        if (skipped > 0)
                g_string_printf(text, "[only the last %u KiB of the output are kept]\n",
                                COMMAND_WHOLE_MAX / 1024);
        (void)io_pread_all(output, raw, COMMAND_WHOLE_MAX, (uint64_t)skipped, &n); /* or none */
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
        if (ret_whole)
                *ret_whole = g_strdup(start);
        for (size_t len = strlen(start); len > COMMAND_OUTPUT_MAX || (*start & 0xc0) == 0x80; len--)
                start++;
        (void)g_strlcpy(ret, start, COMMAND_OUTPUT_MAX + 1);
}

static bool tick(void *running) {
        struct running *r = running;
        const struct command *c = r->command;

        (void)trim(r->output);
        return ++r->ticks % (TICK_MS / CHILD_TICK_MS) != 0 || !c->tick || c->tick(c->ctx);
}

/* Commands also find the programs that lie beside this one, such as coterie-adapter in a build
 * directory. That directory comes last, and not at all if everybody may add programs to it. */
static char **environment(void) {
        g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
        g_autofree char *directory = g_path_get_dirname(self ?: "");
        g_autofree char *path = g_strjoin(":", g_getenv("PATH") ?: USUAL_PATH, directory, NULL);
        struct stat st;

        if (!self || strchr(directory, ':') || stat(directory, &st) < 0 || st.st_mode & S_IWOTH)
                return g_get_environ();
        return g_environ_setenv(g_get_environ(), "PATH", path, true);
}

void command_run(const struct command *c, struct command_result *ret) {
        cleanup_fd int output = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);
        cleanup_fd int unprepared = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        g_auto(GStrv) env = environment();
        const struct child child = {.argv = CHILD_ARGV("sh", "-c", c->text),
                                    .program = "/bin/sh",
                                    .env = env,
                                    .fds = {CHILD_NULL, output, output},
                                    .run = prepare,
                                    .own_group = true,
                                    .death_signal = SIGKILL,
                                    .timeout_ms = c->timeout_ms,
                                    .tick = tick,
                                    .ctx = &(struct running){c, output, unprepared, 0}};
        const size_t size = sizeof(ret->reason);
        int status = -1;

        *ret = (struct command_result){.end = COMMAND_FAILED};
        (void)fflush(stdout);
        errint_t r = output < 0 ? -errno : child_run(&child, &status);
        if (r == -ECANCELED)
                ret->end = COMMAND_CANCELED;
        else if (r == -ETIMEDOUT)
                (void)snprintf(ret->reason, size, "did not finish within %.4g s",
                               (double)c->timeout_ms / 1000);
        else if (r < 0)
                (void)snprintf(ret->reason, size, "could not be started: %s", strerror(-r));
        else if (status == 0)
                ret->end = COMMAND_SUCCEEDED;
        else if ((ret->unprepared = eventfd_read(unprepared, &(eventfd_t){0}) == 0))
                (void)snprintf(ret->reason, size, "could not be started");
        else if (WIFEXITED(status))
                (void)snprintf(ret->reason, size, "exited with status %d", WEXITSTATUS(status));
        else
                (void)snprintf(ret->reason, size, "was killed by signal %d", WTERMSIG(status));
        ret->answered = r == 0 && WIFEXITED(status) && WEXITSTATUS(status) < 126;
        take_output(output, ret->output, c->ret_whole);
}
