/* simple.c: commands that are one question: sync, get, set, metrics, stop, version. */
#include "cli.h"
#include "common/progress.h"

#include "base/nearest.h"
#include "base/units.h"
#include "core/settings.h"
#include "core/temp_names.h"
#include <glib.h>
#include <string.h>
#include <unistd.h>

#define TELL_MS     500u   /* for the daemon to say how it stands */
#define STOP_MAX_MS 60000u /* a stop has limits of its own, which add up to less */

struct syncing {
        const struct cli *cli;
        bool checkpoint;
        uint64_t home_bytes; /* before */
};

/* What is between us and the end, as the daemon's status has it. */
static void tell_sync(void *ctx, char buf[PROGRESS_TOLD]) {
        struct syncing *s = ctx;
        json_t *status = cli_ask_quietly(s->cli, TELL_MS, 1, (const char *const[]){"status"});
        const json_t *store = json_object_get(status, "store");
        uint64_t appended = cli_number(store, "appended_sequence"), flushed = cli_number(store, "flushed_sequence");
        uint64_t home = cli_number(json_object_get(status, "counters"), "home_bytes");
        char bytes[32];

        cli_bytes(home - MIN_OF(home, s->home_bytes), bytes, sizeof(bytes));
        if (!status)
                (void)snprintf(buf, PROGRESS_TOLD, "the daemon is not responding");
        else if (!json_is_true(json_object_get(status, "writable")))
                (void)snprintf(buf, PROGRESS_TOLD, "%s", cli_text(status, "reason")); /* cut if need be */
        else if (flushed < appended)
                (void)snprintf(buf, PROGRESS_TOLD, "%llu operation%s not on disk yet", (unsigned long long)(appended - flushed),
                               appended - flushed == 1 ? " is" : "s are");
        else if (s->checkpoint)
                (void)snprintf(buf, PROGRESS_TOLD, "%s written to the database", bytes);
        json_decref(status);
}

int cli_sync(struct cli *cli, int argc, char **argv) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        struct syncing s = {.cli = cli};
        bool checkpoint = argc == 1 && strcmp(argv[0], "--checkpoint") == 0;

        if (argc > 0 && !checkpoint)
                return cli_usage(cli);
        progress_step(cli, checkpoint ? "checkpointing" : "flushing to disk", 0, PROGRESS_SHARE);
        if (progress_active()) {
                json_t *status = cli_ask_quietly(cli, TELL_MS, 1, (const char *const[]){"status"});
                s.home_bytes = cli_number(json_object_get(status, "counters"), "home_bytes");
                s.checkpoint = checkpoint;
                json_decref(status);
                progress_ask(tell_sync, &s);
        }
        int exit = cli_ask(cli, checkpoint ? 2 : 1, (const char *const[]){"sync", "checkpoint"}, &r);
        progress_end();
        return exit != 0 ? exit : cli_done(cli, "all changes are on disk%s", checkpoint ? " and checkpointed into the database" : "");
}

/* The DEFAULT column is dropped on a narrow terminal. */
static const char *if_wide(const char *cell) {
        size_t columns = cli_terminal_width();
        return columns > 0 && columns < 70 ? "" : cell;
}

static void setting_row(struct table *t, const json_t *o) {
        const json_t *value = json_object_get(o, "value"), *def = json_object_get(o, "default");
        const char *unit = json_string_value(json_object_get(o, "unit"));
        cleanup_free char *v = json_is_string(value) ? xstrdup(json_string_value(value)) : json_dumps(value, JSON_ENCODE_ANY);
        cleanup_free char *d = json_is_string(def) ? xstrdup(json_string_value(def)) : json_dumps(def, JSON_ENCODE_ANY);
        g_autofree char *about = g_strdup_printf("%s (%s)", cli_text(o, "help"), cli_text(o, "valid"));

        table_row(t, (const char *const[]){cli_text(o, "name"), v, unit ? unit : "", if_wide(d), cli_text(o, "scope"), about});
}

static void verbose_row(struct table *t, const json_t *o) {
        const json_t *value = json_object_get(o, "value"), *c = json_object_get(o, "changed");
        cleanup_free char *v = json_is_string(value) ? xstrdup(json_string_value(value)) : json_dumps(value, JSON_ENCODE_ANY);
        char node[300] = "-", who[64] = "-", seq[24] = "-";

        if (json_is_object(c)) {
                (void)snprintf(node, sizeof(node), "%llu (%s)", (unsigned long long)cli_number(c, "node"), cli_text(c, "name"));
                (void)snprintf(who, sizeof(who), "%llu %s", (unsigned long long)cli_number(c, "uid"), cli_text(c, "program"));
                (void)snprintf(seq, sizeof(seq), "%llu", (unsigned long long)cli_number(c, "sequence"));
        }
        table_row(t, (const char *const[]){cli_text(o, "name"), v, json_is_object(c) ? cli_text(c, "time") : "-", node, who, seq});
}

/* Without a terminal each setting keeps to one line, which leaves no room for its description. */
static void print_settings(const json_t *list, bool verbose) {
        struct table *t = table_new(verbose || cli_terminal_width() > 0 ? 6 : 5);

        table_row(t, verbose ? (const char *const[]){"SETTING", "VALUE", "CHANGED", "NODE", "UID, PROGRAM", "SEQUENCE"}
                             : (const char *const[]){"SETTING", "VALUE", "UNIT", if_wide("DEFAULT"), "SCOPE", "DESCRIPTION"});
        for (size_t i = 0; i < json_array_size(list); i++)
                (verbose ? verbose_row : setting_row)(t, json_array_get(list, i));
        if (verbose)
                table_print(t, stdout);
        else
                table_print_wrapped(t);
        table_free(t);
}

int cli_get(struct cli *cli, int argc, char **argv) {
        json_t *list = NULL;
        bool verbose = false;
        int n = 0;

        for (int i = 0; i < argc; i++) {
                if (strcmp(argv[i], "--verbose") == 0)
                        verbose = true;
                else
                        argv[n++] = argv[i];
        }
        if (n > 1)
                return cli_usage(cli);
        int exit = cli_ask_json(cli, n == 1 ? 2 : 1, (const char *const[]){"get", n == 1 ? argv[0] : NULL}, &list);
        if (exit != 0)
                return exit;
        if (cli->json) {
                cli_print_json(list);
        } else if (n == 1 && !verbose) {
                const json_t *value = json_object_get(json_array_get(list, 0), "value");
                cleanup_free char *v = json_is_string(value) ? xstrdup(json_string_value(value)) : json_dumps(value, JSON_ENCODE_ANY);
                (void)puts(v);
        } else {
                print_settings(list, verbose);
        }
        json_decref(list);
        return 0;
}

static int set_one(const struct cli *cli, const char *assignment, bool check) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        size_t n = strcspn(assignment, "=");
        cleanup_free char *name = strndup(assignment, n);

        POST(name != NULL);
        return cli_ask(cli, check ? 4 : 3, (const char *const[]){"set", name, assignment + n + 1, "check"}, &r);
}

static void warn_of_plain_names(const struct cli *cli, const char *list) {
        char pattern[LIMIT_NAME + 1];

        while (temp_names_next(&list, pattern)) {
                struct nearest near;
                if (strpbrk(pattern, "*?[") || strcmp(pattern, TEMP_NAMES_COMMON) == 0)
                        continue;
                nearest_begin(&near, pattern);
                nearest_offer(&near, pattern, TEMP_NAMES_COMMON);
                (void)cli_fail(cli, 0, "warning: \"%s\" has no wildcard and matches only files with exactly this name%s", pattern,
                               near.name ? "; did you mean \"" TEMP_NAMES_COMMON "\"?" : "");
        }
}

static void say_set(const struct cli *cli, const char *assignment) {
        size_t n = strcspn(assignment, "=");
        const char *value = assignment + n + 1;
        const struct setting_info *info = settings_find(assignment, n);
        char rounded[80] = "";
        uint64_t bytes = 0;

        if (info && strcmp(info->unit, "bytes") == 0 && strchr(value, '.') && parse_bytes(value, &bytes) == 0)
                (void)snprintf(rounded, sizeof(rounded), " (%s)", counted(bytes, "byte", "bytes").text);
        (void)cli_done(cli, "set %.*s to %s%s %s", (int)n, assignment, value[0] ? value : "its default", rounded,
                       info ? "for the cluster" : "on this node, until the daemon stops");
        if (info && strcmp(info->name, "temp_names") == 0)
                warn_of_plain_names(cli, value);
}

/* Those of the cluster first: they are what fails without a quorum, and nothing has changed then. */
static int set_all(const struct cli *cli, int argc, char **argv) {
        cleanup_free int *done = xcalloc((size_t)argc, sizeof(*done));
        int n = 0, exit = 0;

        for (int round = 0; round < 2; round++)
                for (int i = 0; i < argc && exit == 0; i++) {
                        bool of_cluster = settings_find(argv[i], strcspn(argv[i], "=")) != NULL;
                        if (of_cluster == (round == 0) && (exit = set_one(cli, argv[i], false)) == 0)
                                done[n++] = i;
                }
        for (int i = 0; i < n && exit != 0; i++)
                (void)cli_fail(cli, exit, "%s was already set and remains in effect", argv[done[i]]);
        for (int i = 0; i < n && exit == 0; i++)
                say_set(cli, argv[done[i]]);
        return exit;
}

int cli_set(struct cli *cli, int argc, char **argv) {
        if (argc == 0)
                return cli_missing(cli, "NAME=VALUE");
        for (int i = 0; i < argc; i++)
                if (!strchr(argv[i], '=') || argv[i][0] == '=')
                        return argv[i][0] == '-' ? cli_usage(cli) : cli_missing(cli, argv[i][0] == '=' ? "NAME before \"=\"" : "\"=VALUE\" after the name");
        int exit = 0;
        for (int i = 0; i < argc && exit == 0 && argc > 1; i++) /* a wrong one changes nothing */
                exit = set_one(cli, argv[i], true);
        return exit != 0 ? exit : set_all(cli, argc, argv);
}

static int print_body(const struct cli *cli, const char *word) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_ask(cli, 1, &word, &r);

        if (exit == 0)
                (void)fwrite(r.body, 1, r.len, stdout);
        return exit;
}

int cli_metrics(struct cli *cli, int argc, char **argv) {
        json_t *s = NULL;
        (void)argv;
        if (argc > 0)
                return cli_usage(cli);
        if (!cli->json)
                return print_body(cli, "metrics");
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &s);
        if (exit == 0)
                cli_print_json(json_object_get(s, "counters"));
        json_decref(s);
        return exit;
}

/* The daemon closes the connection when it has ended: that is waited for. */
int cli_stop(struct cli *cli, int argc, char **argv) {
        cleanup_fd int fd = -1;
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        char byte;

        (void)argv;
        if (argc > 0)
                return cli_usage(cli);
        progress_step(cli, "waiting for the daemon to exit", 0, PROGRESS_SHARE);
        errint_t error = ctl_connect(cli->run_dir, cli->timeout_ms, &fd);
        if (error < 0)
                return cli_ask(cli, 1, (const char *const[]){"stop"}, &r); /* says why */
        if ((error = ctl_ask(fd, 1, (const char *const[]){"stop"}, &r)) < 0)
                return cli_fail_asking(cli, error);
        if (r.status != CTL_OK)
                return cli_fail(cli, (int)r.status, "%s", r.message);
        for (uint64_t waited_ms = 0; waited_ms < STOP_MAX_MS; waited_ms += cli->timeout_ms) {
                ssize_t got = read(fd, &byte, 1);
                if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
                        progress_end();
                        return cli_done(cli, "stopped the daemon");
                }
        }
        return cli_fail(cli, CTL_FAILED, "the daemon is still stopping; its log shows what it is waiting for");
}

int cli_version(struct cli *cli, int argc, char **argv) {
        (void)argv;
        if (argc > 0)
                return cli_usage(cli);
        if (cli->json)
                (void)printf("{\n  \"version\": \"%s\"\n}\n", COTERIE_VERSION);
        else
                (void)printf("coterie %s\n", COTERIE_VERSION);
        return 0;
}
