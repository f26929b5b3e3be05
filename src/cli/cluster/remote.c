/* remote.c: see remote.h. */
#include "remote.h"

#include "base/child.h"
#include "base/io.h"
#include "base/program.h"

#include <glib.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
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
        pid_t pid; /* 0: has ended */
        int to;
        FILE *from;    /* NULL: ssh could not be run */
        int errors;    /* a file that receives ssh's standard error, or -1 */
        char *problem; /* the last one */
};

static errint_t connect_to(struct remote *r, const char *const *argv) {
        int in[2] = {-1, -1}, out[2] = {-1, -1};
        errint_t error = pipe2(in, O_CLOEXEC) < 0 || pipe2(out, O_CLOEXEC) < 0 ? -errno : 0;
        cleanup_fd int its_in = in[0], to = in[1], from = out[0], its_out = out[1];
        const struct child c = {
                .argv = argv, .fds = {its_in, its_out, MAX_OF(r->errors, 0)}, .isolated = true};

        if (from < 0 || (error = child_start(&c, &r->pid)) < 0)
                return error;
        r->to = steal_fd(&to);
        r->from = fdopen(steal_fd(&from), "r");
        POST(r->from);
        return 0;
}

static struct remote *spawn(const struct cli *cli, const char *ssh, const char *host) {
        g_autoptr(GError) error = NULL;
        g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
        g_auto(GStrv) words = NULL;
        struct remote r = {.cli = cli,
                           .host = g_strdup(host),
                           .errors = cli ? -1 : memfd_create("ssh", MFD_CLOEXEC)};
        errint_t failure = 0;

        (void)signal(SIGPIPE, SIG_IGN);
        if (g_shell_parse_argv(ssh, NULL, &words, &error)) {
                g_strv_builder_addv(builder, (const char **)(uintptr_t)words);
                g_strv_builder_add_many(builder, host, command, NULL);
                g_auto(GStrv) argv = g_strv_builder_end(builder);
                failure = connect_to(&r, (const char *const *)argv);
        }
        if (!r.from)
                r.problem = g_strdup_printf("cannot run ssh: %s: %s", ssh,
                                            error ? error->message : strerror(-failure));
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
        if (r->pid == 0)
                return -1;
        (void)close(r->to); /* the other side ends on that */
        const int status = child_wait(r->pid);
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
        if (r->pid != 0 && json_dumpfd(sent, r->to, JSON_COMPACT) == 0)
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
