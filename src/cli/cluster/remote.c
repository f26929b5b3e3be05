/* remote.c: see remote.h. */
#include "remote.h"

#include "base/io.h"
#include "config/program.h"

#include <glib.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define SSH_FAILED 255
#define NOT_FOUND  127

/* Quoted, because the login shell may be any. */
static const char command[] = "sh -c 'command -v coterie >/dev/null || exit 127; "
                              "[ \"$(id -u)\" = 0 ] && exec coterie cluster enroll; "
                              "exec sudo -n coterie cluster enroll'";

struct remote {
        const struct cli *cli; /* NULL: quiet */
        char *host;
        GPid pid; /* 0: has ended */
        int to;
        FILE *from;    /* NULL: ssh could not be run */
        int errors;    /* a file that receives ssh's standard error, or -1 */
        char *problem; /* the last one */
};

static struct remote *spawn(const struct cli *cli, const char *ssh, const char *host) {
        g_autoptr(GError) error = NULL;
        g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
        g_auto(GStrv) words = NULL;
        struct remote r = {.cli = cli,
                           .host = g_strdup(host),
                           .errors = cli ? -1 : memfd_create("ssh", MFD_CLOEXEC)};
        int from = -1;

        (void)signal(SIGPIPE, SIG_IGN);
        if (g_shell_parse_argv(ssh, NULL, &words, &error)) {
                g_strv_builder_addv(builder, (const char **)(uintptr_t)words);
                g_strv_builder_add_many(builder, host, command, NULL);
                g_auto(GStrv) argv = g_strv_builder_end(builder);
                g_autofree char *path = g_find_program_in_path(argv[0]);
                if (path) {
                        g_free(argv[0]);
                        argv[0] = steal_pointer(&path);
                }
                (void)g_spawn_async_with_pipes_and_fds(
                        NULL, (const char *const *)argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD, NULL,
                        NULL, -1, -1, r.errors, NULL, NULL, 0, &r.pid, &r.to, &from, NULL, &error);
        }
        if (error)
                r.problem = g_strdup_printf("cannot run ssh: %s", error->message);
        else if (from >= 0)
                r.from = fdopen(from, "r");
        POST(error || r.from);
        return g_memdup2(&r, sizeof(r));
}

struct remote *remote_open(const struct cli *cli, const char *ssh, const char *host) {
        struct remote *r = spawn(cli, ssh, host);

        if (r->from)
                return r;
        (void)cli_fail(cli, CTL_FAILED, "%s", r->problem);
        remote_close(r);
        return NULL;
}

struct remote *remote_open_quietly(const char *ssh, const char *host) {
        return spawn(NULL, ssh, host);
}

const char *remote_problem(const struct remote *r) {
        return r->problem;
}

/* Returns the exit status of ssh, or -1. */
static int end(struct remote *r) {
        int status = 0;

        if (r->pid == 0)
                return -1;
        (void)close(r->to); /* the other side ends on that */
        (void)TEMP_FAILURE_RETRY(waitpid(r->pid, &status, 0));
        r->pid = 0;
        return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

void remote_close(struct remote *r) {
        if (!r)
                return;
        (void)end(r);
        if (r->from)
                (void)fclose(r->from); /* only read */
        cleanup_fdp_(&r->errors);
        free(r->host);
        free(r->problem);
        free(r);
}

static const char *why_it_ended(int status) {
        switch (status) {
        case SSH_FAILED:
                return "ssh failed; check that this user can log in there, or give --ssh COMMAND";
        case NOT_FOUND:
                return "coterie is not installed; install the packages coteried and coterie there";
        case CTL_USAGE:
                return "its coterie is too old; upgrade its packages";
        default:
                return "the session ended; log in as root (root@HOST), or as a user who may run "
                       "sudo without a password";
        }
}

static json_t *fail(struct remote *r, const char *problem) {
        free(r->problem);
        r->problem = cli_shown(problem);
        if (r->cli)
                (void)cli_fail(r->cli, CTL_FAILED, "%s: %s", r->host, r->problem);
        return NULL;
}

/* What ssh has said is more exact than its exit status. */
static json_t *fail_at_end(struct remote *r) {
        const int status = end(r);
        char said[400] = "";

        if (r->errors >= 0 && status != NOT_FOUND && status != CTL_USAGE &&
            pread(r->errors, said, sizeof(said) - 1, 0) > 0)
                return fail(r, program_one_line(g_strdelimit(said, "\r", ' ')));
        return fail(r, why_it_ended(status));
}

json_t *remote_ask(struct remote *r, json_t *request) {
        json_auto_t *sent = request;
        cleanup_free char *line = NULL;
        size_t size = 0;

        if (!r->from)
                return NULL;
        if (!sent)
                return fail(r, "corosync.conf or an option is not in UTF-8");
        if (json_dumpfd(sent, r->to, JSON_COMPACT) == 0)
                (void)io_write_all(r->to, "\n", 1); /* a failure shows when reading */
        while (getline(&line, &size, r->from) > 0) {
                json_auto_t *reply = json_loads(line, 0, NULL);
                if (cli_number(reply, "reply") == 0)
                        continue;
                const char *problem = cli_text(reply, "problem");
                return problem[0] ? fail(r, problem) : json_incref(reply);
        }
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer ignores cleanup_free. */
        return fail_at_end(r);
}
