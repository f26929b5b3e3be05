/* watch.c: `coterie watch`: what changes, as it changes. The daemon sends lines of events, and with them the position up to which all was
 * told; when it goes away, watching goes on from there as soon as one is back. */
#include "commands.h"

#include "base/child.h"
#include "common/author.h"
#include "core/feed.h"
#include "common/interrupt.h"
#include "common/nodes.h"
#include "common/times.h"
#include "feed_time.h"
#include "txn/tree_path.h"
#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define RETRY_MS        200
#define NODE_NAME_WIDTH 8
#define ONE_LINE_WIDTH  120u

struct watch {
        struct cli *cli;
        char since[POSITION_TEXT]; /* or "now" */
        const char *exec;     /* NULL: nothing is run */
        uint64_t count, left; /* count 0: without an end */
        char *mountpoint;
        char *filters[FEED_FILTERS_MAX]; /* as the daemon likes them */
        size_t n_filters;
        char position[POSITION_TEXT]; /* up to which all was told; "" before the first answer */
        bool titled, unread;          /* unread: nobody reads our output any more */
};

static void watch_done(struct watch *w) {
        free(w->mountpoint);
        for (size_t i = 0; i < w->n_filters; i++)
                g_free(w->filters[i]);
}

/* --- one event */

/* The bytes of a member: as they are, or from the hexadecimal one beside it. "" if it has none. */
static char *bytes_of(const json_t *o, const char *key) {
        char key_hex[32];
        (void)snprintf(key_hex, sizeof(key_hex), "%s_hex", key);
        const char *hex = cli_text(o, key_hex);
        size_t n = strlen(hex) / 2;

        if (n == 0)
                return xstrdup(cli_text(o, key));
        char *bytes = xmalloc(n + 1);
        for (size_t i = 0; i < n; i++)
                bytes[i] = (char)(16 * g_ascii_xdigit_value(hex[2 * i]) + g_ascii_xdigit_value(hex[2 * i + 1]));
        bytes[n] = '\0';
        return bytes;
}

static void set_number(const char *name, const json_t *o, const char *key) {
        char text[24];
        (void)snprintf(text, sizeof(text), "%" PRId64, (int64_t)json_integer_value(json_object_get(o, key)));
        (void)setenv(name, text, 1);
}

static void set_bytes(const char *name, const json_t *o, const char *key) {
        cleanup_free char *bytes = bytes_of(o, key);
        (void)setenv(name, bytes, 1);
}

struct event {
        const struct watch *watch;
        const json_t *json;
};

/* In the child: what happened is told in variables, so that no name is ever taken for a part of a command. */
static int set_environment(void *event) {
        const struct watch *w = ((struct event *)event)->watch;
        const json_t *o = ((struct event *)event)->json;
        cleanup_free char *path = bytes_of(o, "path");
        g_autofree char *file = g_strconcat(path[0] ? w->mountpoint : "", strcmp(path, "/") == 0 ? "" : path, NULL);

        (void)setenv("COTERIE_PATH", path, 1);
        (void)setenv("COTERIE_FILE", file, 1);
        set_bytes("COTERIE_FROM", o, "from");
        set_bytes("COTERIE_NAME", o, "name");
        (void)setenv("COTERIE_POSITION", cli_text(o, "position"), 1);
        (void)setenv("COTERIE_AFTER", cli_text(o, "after"), 1);
        (void)setenv("COTERIE_KIND", cli_text(o, "kind"), 1);
        (void)setenv("COTERIE_TIME", cli_text(o, "time"), 1);
        (void)setenv("COTERIE_DIRECTORY", cli_flag(o, "directory") ? "1" : "0", 1);
        set_number("COTERIE_SIZE", o, "size");
        set_number("COTERIE_NODE", o, "node");
        set_number("COTERIE_UID", o, "uid");
        if (login_from_json(o).known)
                set_number("COTERIE_LOGIN_UID", o, "login_uid");
        else
                (void)setenv("COTERIE_LOGIN_UID", "", 1);
        set_number("COTERIE_GID", o, "gid");
        set_number("COTERIE_PID", o, "pid");
        set_bytes("COTERIE_PROGRAM", o, "program");
        return 0;
}

static void run(const struct watch *w, const json_t *o) {
        const struct child c = {.argv = CHILD_ARGV("sh", "-c", w->exec), .program = "/bin/sh", .fds = {CHILD_NULL},
                                .run = set_environment, .ctx = &(struct event){w, o}};
        int status = 0;

        (void)fflush(stdout);
        errint_t r = child_run(&c, &status);
        const char *position = cli_text(o, "position");
        if (r < 0)
                (void)cli_fail(w->cli, CTL_FAILED, "%s: the command could not be started: %s", position, strerror(-r));
        else if (WIFSIGNALED(status) && !interrupted())
                (void)cli_fail(w->cli, CTL_FAILED, "%s: the command was killed by signal %d", position, WTERMSIG(status));
        else if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
                (void)cli_fail(w->cli, CTL_FAILED, "%s: the command failed with exit code %d", position, WEXITSTATUS(status));
}

static char *shown(const json_t *o, const char *key) {
        cleanup_free char *bytes = bytes_of(o, key);
        return cli_shown(bytes);
}

enum { TIME, POSITION, KIND, NODE, UID, PID, PROGRAM, SIZE, PATH, COLUMNS };

/* On a narrow terminal, the last two columns go below the others. */
static void print_cells(const char *const c[COLUMNS]) {
        const size_t width = cli_terminal_width();

        if (width > 0 && width < ONE_LINE_WIDTH)
                (void)printf("%-14s  %-10s  %-8s  %-8s  %5s  %7s  %s\n%14s  %s\n", c[TIME], c[POSITION], c[KIND], c[NODE], c[UID], c[PID],
                             c[PROGRAM], c[SIZE], c[PATH]);
        else
                (void)printf("%-15.15s  %-12s  %-8s  %*s  %10s  %7s  %-15s  %10s  %s\n", c[TIME], c[POSITION], c[KIND],
                             width > 0 ? -NODE_NAME_WIDTH : 4, c[NODE], c[UID], c[PID], c[PROGRAM], c[SIZE], c[PATH]);
}

static void print_row(struct watch *w, const json_t *o) {
        cleanup_free char *path = shown(o, "path"), *from = shown(o, "from"), *program = shown(o, "program"), *name = shown(o, "name");
        char pid[24], size[24], local[TIME_TEXT];
        const char *kind = cli_text(o, "kind"), *time = strpbrk(reported_time(cli_text(o, "time"), local), "T ");

        if (!w->titled)
                print_cells((const char *const[]){cli_terminal_width() > 0 ? "TIME" : "TIME (UTC)", "POSITION", "KIND", "NODE", "UID", "PID",
                                                  "PROGRAM", "SIZE", "PATH"});
        w->titled = true;
        if (strcmp(kind, "gap") == 0) {
                g_autofree char *text = g_strdup_printf("the changes after %s are not known", cli_text(o, "after"));
                print_cells((const char *const[]){"", cli_text(o, "position"), kind, "", "", "", "", "", text});
                return;
        }
        cleanup_free char *uid = author_uid_shown(o);
        (void)snprintf(pid, sizeof(pid), "%" PRId64, (int64_t)cli_number(o, "pid"));
        (void)snprintf(size, sizeof(size), "%" PRIu64, cli_number(o, "size"));
        g_autofree char *paths = g_strconcat(from, from[0] ? " -> " : "", path, name[0] && path[0] ? "  " : "", name, NULL);
        print_cells((const char *const[]){time ? time + 1 : "", cli_text(o, "position"), kind, node_listed(w->cli, cli_number(o, "node")), uid,
                                          pid, program, json_is_false(json_object_get(o, "directory")) ? size : "", paths});
}

static int take_line(struct watch *w, const char *line, size_t len) {
        json_error_t error;
        json_t *o = NULL;

        if (w->cli->json)
                (void)fwrite(line, 1, len, stdout);
        if (!w->cli->json || w->exec) {
                if (!(o = json_loadb(line, len, 0, &error)))
                        return cli_fail(w->cli, CTL_FAILED, "the daemon's reply is not valid JSON: %s", error.text);
                if (!w->cli->json && !w->exec)
                        print_row(w, o);
                if (w->exec)
                        run(w, o);
                json_decref(o);
        }
        w->left--;
        return 0;
}

/* --- the stream */

static int take(struct watch *w, const struct ctl_result *r) {
        const char *p = r->body, *end = r->body + r->len;
        int exit = 0;

        while (p < end && exit == 0 && !(w->count && w->left == 0) && !interrupted()) {
                const char *newline = memchr(p, '\n', (size_t)(end - p));
                size_t n = newline ? (size_t)(newline - p) + 1 : (size_t)(end - p);
                exit = take_line(w, p, n);
                p += n;
        }
        if (exit == 0 && fflush(stdout) != 0)
                exit = cli_fail(w->cli, CTL_FAILED, "standard output: %s", strerror(errno));
        if (p == end && strlen(r->message) < sizeof(w->position))
                (void)strcpy(w->position, r->message);
        return exit;
}

static bool ended(const struct watch *w) {
        return interrupted() || w->unread || (w->count && w->left == 0);
}

/* Until the daemon has gone (0), or this is over, or wrong (exit code). */
static int follow(struct watch *w, int fd) {
        int exit = 0;

        while (exit == 0 && !ended(w)) {
                struct pollfd p[2] = {{.fd = fd, .events = POLLIN}, {.fd = STDOUT_FILENO}};
                if (poll(p, 2, 1000) <= 0)
                        continue;
                w->unread = p[1].revents & POLLERR;
                if (!p[0].revents)
                        continue;
                CLEANUP(ctl_result_done) struct ctl_result r = {0};
                errint_t error = ctl_next(fd, &r);
                if (error == -ECONNRESET || error == -EINTR)
                        return 0;
                if (error < 0)
                        return cli_fail_asking(w->cli, error);
                exit = take(w, &r);
        }
        return exit;
}

static errint_t ask(struct watch *w, int *ret_fd, struct ctl_result *ret) {
        const char *words[2 + FEED_FILTERS_MAX] = {"watch", w->position[0] ? w->position : w->since};
        cleanup_fd int fd = -1;

        for (size_t i = 0; i < w->n_filters; i++)
                words[2 + i] = w->filters[i];
        errint_t error = ctl_connect(w->cli->run_dir, w->cli->timeout_ms, &fd);
        if (error == 0)
                error = ctl_ask(fd, 2 + w->n_filters, words, ret);
        if (error == 0)
                *ret_fd = steal_fd(&fd);
        return error;
}

/* No daemon, or one that starts or stops: worth another try, once there has been one. */
static bool may_come_back(errint_t error) {
        return error == -ENOENT || error == -ECONNREFUSED || error == -ECONNRESET || error == -ETIMEDOUT;
}

static int watch(struct watch *w) {
        bool told = false;

        while (!ended(w)) {
                CLEANUP(ctl_result_done) struct ctl_result r = {0};
                cleanup_fd int fd = -1;
                errint_t error = ask(w, &fd, &r);
                if (error == -EINTR)
                        return 0;
                if (error < 0 && !(w->position[0] && may_come_back(error)))
                        return cli_fail_asking(w->cli, error);
                if (error < 0) {
                        if (!told)
                                (void)cli_fail(w->cli, 0, "lost the connection to the daemon; waiting to resume after %s", w->position);
                        told = true;
                        (void)poll(NULL, 0, RETRY_MS);
                        continue;
                }
                if (r.status != CTL_OK)
                        return cli_fail(w->cli, (int)r.status, "%s", r.message);
                if (told)
                        (void)cli_fail(w->cli, 0, "reconnected to the daemon");
                told = false;
                int exit = take(w, &r);
                if (exit == 0)
                        exit = follow(w, fd);
                if (exit != 0)
                        return exit;
        }
        return 0;
}

/* --- the command line */

static int take_since(struct watch *w) {
        struct when when;
        int exit = when_option(w->cli, "--since", &when);

        if (exit != 0 || (when.counted && when.ago_ms == 0))
                return exit;
        if (when.kind == WHEN_POSITION) {
                position_text((struct position){when.epoch, when.seq}, w->since);
                return 0;
        }
        if (when.sec > g_get_real_time() / G_USEC_PER_SEC)
                return cli_fail(w->cli, CTL_FAILED, "--since: that is in the future; leave it out to begin now");
        return feed_position_at(w->cli, (struct timestamp){when.sec, when.nsec}, w->since);
}

static int cli_watch(struct cli *cli) {
        CLEANUP(watch_done) struct watch w = {.cli = cli, .since = "now", .exec = arg_text(&cli->args, "--exec")};

        w.left = w.count = arg_number(&cli->args, "--count");
        if (cli->args.n > FEED_FILTERS_MAX)
                return cli_fail(cli, CTL_USAGE, "at most %u paths; watch a directory above them", FEED_FILTERS_MAX);
        json_auto_t *status = NULL;
        int exit = (arg_given(&cli->args, "--since") ? take_since(&w) : 0)
                           ?: cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);
        w.mountpoint = xstrdup(cli_text(status, "mountpoint"));
        for (; w.n_filters < cli->args.n && exit == 0; w.n_filters++)
                exit = tree_path_filter(cli, status, cli->args.words[w.n_filters], &w.filters[w.n_filters]);
        if (exit != 0)
                return exit;
        interrupt_catch();
        return watch(&w);
}

const struct cli_command command_watch = COMMAND(
        "watch", "[PATH…]", cli_watch, "follow changes to the tree and show who made them",
        .help = "Prints a line for each change on any node until interrupted: in the given files and directories, or in the whole "
                "tree. A PATH is either below the mount point or relative to the root of the tree, as printed. A gap line means that "
                "changes are missing up to the position that it shows.",
        .examples = "coterie watch /etc/cluster.d/app\n"
                    "coterie watch --since 3.1042 --json | jq -r .path\n"
                    "coterie watch /haproxy --exec 'systemctl reload haproxy'",
        .options = OPTIONS(
                OPTION_SINCE("first show the changes"),
                OPTION("--exec COMMAND",
                       "run COMMAND in a shell for each line, one at a time, with COTERIE_PATH, COTERIE_KIND, COTERIE_POSITION and others set"),
                OPTION("--count N", "exit after N lines", POSITIVE_COUNT), OPTION_JSON_LINES));
