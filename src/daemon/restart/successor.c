/* successor.c: see successor.h. */
#include "successor.h"

#include "base/env.h"

#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#define HEARTBEAT_MS 20

bool successor_link_take(const char *variable, struct successor_link *ret) {
        const char *text = getenv(variable);
        long values[3] = {0};
        bool valid = text != NULL;

        for (size_t i = 0; valid && i < ARRAY_LEN(values); i++) {
                char *end = NULL;
                values[i] = strtol(text, &end, 10);
                valid = end != text && values[i] >= -1 && values[i] <= INT_MAX;
                text = end;
        }
        (void)unsetenv(variable); /* the name is valid */
        if (valid)
                *ret = (struct successor_link){(int)values[0], (int)values[1], (pid_t)values[2]};
        return valid;
}

/* --- the probe */

static errint_t spawn_probe(const char *program, int file, int output, pid_t *ret) {
        char name[] = "coteried";
        char argument[] = PROBE_ARGUMENT;
        char number[16];
        char *argv[] = {name, argument, number, NULL};
        posix_spawn_file_actions_t actions;

        (void)snprintf(number, sizeof(number), "%d", file);
        if (posix_spawn_file_actions_init(&actions) != 0)
                return -ENOMEM;
        int r = posix_spawn_file_actions_adddup2(&actions, file, file); /* clears close-on-exec */
        for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO && r == 0; fd++)
                r = posix_spawn_file_actions_adddup2(&actions, output, fd);
        if (r == 0)
                r = posix_spawn(ret, program, &actions, NULL, argv, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
        return -r;
}

struct probe {
        int output; /* -1 after its end */
        char text[1024];
        size_t len;
};

/* Keeps the beginning of the output. False: there was none within the time. */
static bool probe_read(struct probe *p, int wait_ms) {
        struct pollfd output = {.fd = p->output, .events = POLLIN};
        char piece[512];

        if (poll(&output, 1, wait_ms) <= 0)
                return false;
        ssize_t n = read(p->output, piece, sizeof(piece));
        if (n <= 0) {
                p->output = -1;
                return false;
        }
        size_t kept = MIN_OF((size_t)n, sizeof(p->text) - 1 - p->len);
        memcpy(p->text + p->len, piece, kept);
        p->len += kept;
        return kept > 0;
}

static errint_t probe_result(const char *program, int status, char *output, struct fault *f) {
        const char *said = g_strstrip(g_strdelimit(output, "\n\r\t\033", ' '));

        if (WIFSIGNALED(status))
                return fault_set(f, 1, -ENOEXEC, "%s crashed (%s)", program,
                                 strsignal(WTERMSIG(status)));
        if (WEXITSTATUS(status) == 0 && strcmp(said, PROBE_ANSWER) == 0)
                return 0;
        if (strstr(said, PROBE_ARGUMENT) || WEXITSTATUS(status) == 0)
                return fault_set(f, 1, -ENOEXEC,
                                 "%s is not a coteried that can take over a mount; stop and start "
                                 "the daemon instead",
                                 program);
        return fault_set(f, 1, -ENOEXEC, "%s failed with status %d%s%s", program,
                         WEXITSTATUS(status), said[0] ? ": " : "", said);
}

errint_t successor_probe(const char *program, int file, uint64_t timeout_ms,
                         void (*heartbeat)(void *ctx), void *ctx, struct fault *f) {
        uint64_t deadline_ms = env_monotonic_ms(env_system()) + timeout_ms;
        int ends[2] = {-1, -1};
        int status = 0;
        pid_t pid = 0;
        errint_t r =
                pipe2(ends, O_CLOEXEC) < 0 ? -errno : spawn_probe(program, file, ends[1], &pid);
        cleanup_fd int output = ends[0];
        struct probe p = {.output = output};

        cleanup_fdp_(&ends[1]);
        if (r < 0)
                return fault_set(f, 1, r, "cannot run %s: %s", program, strerror(-r));
        while (waitpid(pid, &status, WNOHANG) == 0) {
                if (env_monotonic_ms(env_system()) >= deadline_ms) {
                        (void)kill(pid, SIGKILL); /* not reaped yet, so it is still ours */
                        (void)waitpid(pid, NULL, 0);
                        return fault_set(f, 1, -ETIMEDOUT, "%s did not respond in time", program);
                }
                (void)probe_read(&p, p.output < 0 ? 1 : HEARTBEAT_MS);
                heartbeat(ctx);
        }
        while (probe_read(&p, 0))
                ;
        return probe_result(program, status, p.text, f);
}

/* --- starting a successor or a standby */

static char **environment(const char *variable, const struct successor_call *call) {
        char link[48];

        (void)snprintf(link, sizeof(link), "%d %d %d", call->link.file, call->link.socket,
                       (int)call->link.peer);
        char **env = g_environ_setenv(g_get_environ(), variable, link, true);
        return call->failure ? g_environ_setenv(env, ENV_FAILURE, call->failure, true) : env;
}

static struct fdlist inherited(const struct successor_call *call) {
        struct fdlist all = {0};

        fdlist_add(&all, call->link.file);
        if (call->link.socket >= 0)
                fdlist_add(&all, call->link.socket);
        for (size_t i = 0; i < call->fds->n; i++)
                fdlist_add(&all, call->fds->fds[i]);
        return all;
}

errint_t successor_spawn_standby(const struct successor_call *call, pid_t *ret) {
        CLEANUP(fdlist_done) struct fdlist all = inherited(call);
        posix_spawn_file_actions_t actions;
        int r = posix_spawn_file_actions_init(&actions);

        if (r != 0)
                return -r;
        for (size_t i = 0; i < all.n && r == 0; i++)
                r = posix_spawn_file_actions_adddup2(&actions, all.fds[i], all.fds[i]);
        char **env = environment(ENV_STANDBY, call);
        if (r == 0)
                r = posix_spawn(ret, "/proc/self/exe", &actions, NULL, call->argv, env);
        g_strfreev(env);
        (void)posix_spawn_file_actions_destroy(&actions);
        return -r;
}

errint_t successor_exec(const char *program, const struct successor_call *call) {
        CLEANUP(fdlist_done) struct fdlist all = inherited(call);
        char **env = environment(ENV_RESUME, call);

        /* Libraries may have opened descriptors without close-on-exec. */
        (void)close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_CLOEXEC);
        for (size_t i = 0; i < all.n; i++)
                (void)fcntl(all.fds[i], F_SETFD, 0); /* if it is not open, the successor says so */
        (void)execve(program, call->argv, env);
        errint_t r = -errno;
        g_strfreev(env);
        return r;
}

errint_t successor_exec_old(int program, const struct successor_call *call) {
        char path[48];

        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", program);
        return successor_exec(path, call);
}
