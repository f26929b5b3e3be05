/* trace.c: `coterie trace`: the trace ring of the daemon that runs, or what one that crashed has left in its run directory. */
#include "commands.h"

#include "base/resolve.h"
#include <limits.h>

/* A crash report has other lines before its events. */
static void print_json(const char *text, size_t len) {
        g_autofree char *valid = g_utf8_make_valid(text ?: "", (gssize)len);
        g_auto(GStrv) lines = g_strsplit(valid, "\n", -1);
        json_t *events = json_array(), *report = json_array();
        json_auto_t *o = json_pack("{s:o, s:o}", "report", report, "events", events);

        for (char **line = lines; *line; line++) {
                g_auto(GStrv) parts = g_regex_split_simple("^([0-9]{1,9})[.]([0-9]{9}) ", *line, 0, 0);
                if (g_strv_length(parts) >= 3) {
                        const json_int_t ns = g_ascii_strtoll(parts[1], NULL, 10) * 1000000000 + g_ascii_strtoll(parts[2], NULL, 10);
                        (void)json_array_append_new(events, json_pack("{s:I, s:s}", "monotonic_ns", ns, "event", parts[3] ?: ""));
                } else if (**line) {
                        (void)json_array_append_new(report, json_string(*line));
                }
        }
        cli_print_json(o);
}

static void print_trace(const struct cli *cli, const char *text, size_t len) {
        if (cli->json)
                print_json(text, len);
        else
                (void)fwrite(text, 1, len, stdout);
}

static int print_live(const struct cli *cli) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_ask(cli, 1, (const char *const[]){"trace"}, &r);

        if (exit == 0)
                print_trace(cli, r.body, r.len);
        return exit;
}

static int print_crash(const struct cli *cli) {
        char path[PATH_MAX], why[RESOLVE_WHY];
        cleanup_free char *text = NULL;
        size_t len = 0;

        (void)snprintf(path, sizeof(path), "%s/" CLI_CRASH_FILE, cli->run_dir);
        errint_t r = resolve_read(path, SIZE_MAX / 4, &text, &len, why);
        if (r == -ENOENT)
                return cli_fail(cli, CTL_FAILED, "%s does not exist: no daemon has crashed with this run directory", path);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, why);
        print_trace(cli, text, len);
        return 0;
}

static int cli_trace(struct cli *cli) {
        return arg_given(&cli->args, "--crash") ? print_crash(cli) : print_live(cli);
}

const struct cli_command command_trace = COMMAND(
        "trace", NULL, cli_trace, "show the daemon's recent internal events",
        .help = "Each line has a time, in seconds of the monotonic clock, and an event.",
        .examples = "coterie trace | tail\n"
                    "coterie trace --crash",
        .options = OPTIONS(OPTION("--crash", "show the report that a crashed daemon left in its run directory: the cause and its last events"),
                           OPTION_JSON));
