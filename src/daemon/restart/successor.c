/* successor.c: see successor.h. */
#include "successor.h"

#include "base/child.h"

#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <unistd.h>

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

struct heartbeat {
        void (*beat)(void *ctx);
        void *ctx;
};

static bool tick(void *heartbeat) {
        const struct heartbeat *h = heartbeat;

        h->beat(h->ctx);
        return true;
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
        char text[1024];
        const struct child c = {.argv = CHILD_ARGV("coteried", PROBE_ARGUMENT, "3"),
                                .program = program,
                                .fds = {[3] = file},
                                .timeout_ms = MAX_OF(timeout_ms, 1U),
                                .tick = tick,
                                .ctx = &(struct heartbeat){heartbeat, ctx},
                                .output = text,
                                .output_size = sizeof(text)};
        int status = -1;
        errint_t r = child_run(&c, &status);

        if (r == -ETIMEDOUT)
                return fault_set(f, 1, r, "%s did not respond in time", program);
        if (r < 0)
                return fault_set(f, 1, r, "cannot run %s: %s", program, strerror(-r));
        return probe_result(program, status, text, f);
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
        g_auto(GStrv) env = environment(ENV_STANDBY, call);
        const struct child c = {.argv = (const char *const *)call->argv,
                                .program = "/proc/self/exe",
                                .env = env,
                                .keep = &all};

        return child_start(&c, ret);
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
