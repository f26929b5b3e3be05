/* remote.c: see remote.h. */
#include "remote.h"

#include "base/io.h"

#include <glib.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SSH_FAILED 255
#define NOT_FOUND  127

/* Quoted, because the login shell may be any. */
static const char command[] = "sh -c 'command -v coterie >/dev/null || exit 127; "
                              "[ \"$(id -u)\" = 0 ] && exec coterie cluster enroll; "
                              "exec sudo -n coterie cluster enroll'";

struct remote {
        const struct cli *cli;
        const char *host;
        GPid pid; /* 0: has ended */
        int to;
        FILE *from;
};

struct remote *remote_open(const struct cli *cli, const char *ssh, const char *host) {
        g_autoptr(GError) error = NULL;
        g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
        g_auto(GStrv) words = NULL;
        struct remote r = {.cli = cli, .host = host};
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
                (void)g_spawn_async_with_pipes(NULL, argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD, NULL,
                                               NULL, &r.pid, &r.to, &from, NULL, &error);
        }
        if (error) {
                (void)cli_fail(cli, CTL_FAILED, "cannot run ssh: %s", error->message);
                return NULL;
        }
        POST(from >= 0);
        r.from = fdopen(from, "r");
        POST(r.from != NULL);
        return g_memdup2(&r, sizeof(r));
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
        (void)fclose(r->from); /* only read */
        free(r);
}

static const char *why_it_ended(int status) {
        switch (status) {
        case SSH_FAILED:
                return "ssh failed; check that this user can log in there, or give --ssh COMMAND";
        case NOT_FOUND:
                return "coterie is not installed; install the packages coteried and coterie there";
        case CTL_USAGE:
                return "its coterie is too old to be added this way; upgrade its packages";
        default:
                return "the session ended; log in as root (root@HOST), or as a user who may run "
                       "sudo without a password";
        }
}

json_t *remote_ask(struct remote *r, json_t *request) {
        json_auto_t *sent = request;
        cleanup_free char *line = NULL;
        size_t size = 0;

        if (json_dumpfd(sent, r->to, JSON_COMPACT) == 0)
                (void)io_write_all(r->to, "\n", 1); /* a failure shows when reading */
        else if (!sent)
                (void)cli_fail(r->cli, CTL_FAILED, "corosync.conf or an option is not in UTF-8");
        while (sent && getline(&line, &size, r->from) > 0) {
                json_auto_t *reply = json_loads(line, 0, NULL);
                if (cli_number(reply, "reply") == 0)
                        continue;
                cleanup_free char *problem = cli_shown(cli_text(reply, "problem"));
                if (!problem[0])
                        return json_incref(reply);
                (void)cli_fail(r->cli, CTL_FAILED, "%s: %s", r->host, problem);
                return NULL;
        }
        if (sent)
                (void)cli_fail(r->cli, CTL_FAILED, "%s: %s", r->host, why_it_ended(end(r)));
        return NULL;
}
