/* log.c: `coterie log`: the cluster log, read and added to. */
#include "commands.h"
#include "common/color.h"
#include "common/interrupt.h"
#include "common/pager.h"
#include "common/times.h"

#include "core/clusterlog.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#define FOLLOW_MS  500
#define LINE_BYTES 8192u
#define SEVERITIES "emerg, alert, crit, err, warning, notice, info, debug"

struct log_options {
        const char *severity, *tag;
        uint64_t count, since, after; /* 0: all. since is a time, after a sequence number */
};

/* --- options */

static int take_since(const struct cli *cli, struct log_options *o) {
        struct when w;
        int exit = when_option(cli, "--since", &w);

        if (exit == 0 && w.kind == WHEN_POSITION)
                o->after = w.seq;
        else if (exit == 0)
                o->since = (uint64_t)MAX_OF(w.sec, 1);
        return exit;
}

static errint_t severity_number(const char *text, uint64_t *ret) {
        uint8_t severity = 0;
        errint_t r = clusterlog_severity(text, &severity);

        *ret = severity;
        return r;
}

/* --- adding */

static int append_one(const struct cli *cli, const struct log_options *o, const char *text) {
        const char *tag = o->tag;
        if (!tag || !tag[0])
                tag = getenv("SUDO_USER");
        if (!tag || !tag[0])
                tag = getenv("USER");
        return cli_ask(cli, 5,
                       (const char *const[]){"log", "append", o->severity ? o->severity : "info", tag && tag[0] ? tag : "root", text}, NULL);
}

/* A message per line of standard input; empty ones are left out. */
static int append_lines(const struct cli *cli, const struct log_options *o) {
        char line[LINE_BYTES];
        uint64_t n = 0;
        int exit = 0;
        while (exit == 0 && fgets(line, sizeof(line), stdin))
                if (line[strspn(line, " \t\r\n")] != '\0') {
                        exit = append_one(cli, o, line);
                        n++;
                }
        if (exit == 0 && ferror(stdin))
                return cli_fail(cli, CTL_FAILED, "standard input: %s", strerror(errno));
        return exit != 0 ? exit : cli_done(cli, "added %s to the cluster log", counted(n, "message", "messages").text);
}

static int append(const struct cli *cli, const struct log_options *o) {
        if (cli->args.n == 0)
                return append_lines(cli, o);
        g_autofree char *text = g_strjoinv(" ", cli->args.words);
        int exit = append_one(cli, o, text);
        return exit != 0 ? exit : cli_done(cli, "added 1 message to the cluster log");
}

/* --- reading */

static enum color color_of(const char *severity) {
        static const char *const red[] = {"emerg", "alert", "crit", "err"};
        for (size_t i = 0; i < ARRAY_LEN(red); i++)
                if (strcmp(severity, red[i]) == 0)
                        return COLOR_RED;
        return strcmp(severity, "warning") == 0 ? COLOR_YELLOW : COLOR_NONE;
}

static void print_entry(const json_t *e) {
        const char *severity = cli_text(e, "severity");
        const enum color color = color_of(severity);
        uint64_t count = cli_number(e, "count");
        char time[TIME_TEXT];
        (void)printf("%s%s %s %s %s: %s", color_on(color), reported_time(cli_text(e, "time"), time), cli_text(e, "name"), severity,
                     cli_text(e, "tag"), cli_text(e, "text"));
        if (count > 1)
                (void)printf(" (%llu times)", (unsigned long long)count);
        (void)printf("%s\n", color_off(color));
}

static void print_entries(const struct cli *cli, const json_t *list) {
        for (size_t i = 0; i < json_array_size(list); i++)
                if (cli->json)
                        cli_dump_json(json_array_get(list, i), stdout, JSON_COMPACT);
                else
                        print_entry(json_array_get(list, i));
}

static int ask(const struct cli *cli, const struct log_options *o, uint64_t after, uint64_t count, json_t **ret) {
        char from[24], most[24], since[24];
        (void)snprintf(from, sizeof(from), "%llu", (unsigned long long)after);
        (void)snprintf(most, sizeof(most), "%llu", (unsigned long long)count);
        (void)snprintf(since, sizeof(since), "%llu", (unsigned long long)o->since);
        return cli_ask_json(cli, 6, (const char *const[]){"log", "read", from, most, o->severity ? o->severity : "debug", since}, ret);
}

static int follow(const struct cli *cli, const struct log_options *o, uint64_t last) {
        while (!interrupted()) {
                json_auto_t *root = NULL;
                int exit = ask(cli, o, last, 0, &root);
                if (exit != 0)
                        return interrupted() ? 0 : exit;
                print_entries(cli, json_object_get(root, "entries"));
                last = cli_number(root, "last");
                if (fflush(stdout) != 0)
                        return cli_fail(cli, CTL_FAILED, "standard output: %s", strerror(errno));
                struct pollfd reader = {.fd = STDOUT_FILENO};
                if (!interrupted() && poll(&reader, 1, FOLLOW_MS) > 0) /* a signal ends it: looked at above */
                        return 0;                                      /* nobody reads it any more */
        }
        return 0;
}

static int cli_log(struct cli *cli) {
        struct log_options o = {.tag = arg_text(&cli->args, "--tag"), .count = arg_number(&cli->args, "-n")};
        const bool appends = arg_given(&cli->args, "--append"), follows = arg_given(&cli->args, "--follow");
        const bool since = arg_given(&cli->args, "--since");
        json_auto_t *root = NULL;

        if (arg_given(&cli->args, "--severity"))
                o.severity = clusterlog_severity_text((uint8_t)arg_number(&cli->args, "--severity"));
        if (appends ? follows || o.count || since : cli->args.n > 0 || o.tag)
                return cli_usage(cli, appends ? "--append does not take --since, -n or --follow"
                                              : "a MESSAGE or --tag needs --append; for the changes of a file, use `coterie history PATH`");
        if (appends)
                return append(cli, &o);
        if (follows)
                interrupt_catch();
        int exit = (since ? take_since(cli, &o) : 0) ?: ask(cli, &o, o.after, o.count, &root);
        if (exit != 0)
                return exit;
        json_t *list = json_object_get(root, "entries");
        uint64_t last = cli_number(root, "last");
        if (!follows && json_array_size(list) > 0)
                pager_begin(cli);
        if (cli->json && !follows)
                cli_print_json(list);
        else
                print_entries(cli, list);
        if (!follows)
                return pager_end(cli, 0);
        (void)fflush(stdout); /* told by the next one */
        return follow(cli, &o, last);
}

const struct cli_command command_log = COMMAND(
        "log", "[MESSAGE…]", cli_log, "read or append to the cluster log",
        .help = "Every node stores the messages of all nodes in the same order, up to log_entries_max and log_bytes_max. Repeated "
                "messages are counted. The daemons log members joining and leaving, periods without a quorum, and conflicts.",
        .examples = "coterie log --append --severity warning --tag backup the backup is slow\n"
                    "coterie log -n 20 --severity warning\n"
                    "coterie log --since 2h --json",
        .options = OPTIONS(OPTION("--append", "add MESSAGE, or each line of standard input"),
                           OPTION("--tag TAG", "with --append, the source (your user name)"),
                           OPTION("--severity SEVERITY",
                                  "with --append, the message's severity (info); otherwise show only this one and worse: " SEVERITIES,
                                  .parse = severity_number, .valid = SEVERITIES),
                           OPTION_SINCE("show only messages"),
                           OPTION("-n N", "show the newest N", POSITIVE_COUNT),
                           OPTION("--follow", "keep printing new messages until interrupted", .alias = "-f"),
                           OPTION("--json", "print an array; with --follow one object per line")),
        .syntax = SYNTAX_OPTIONS_FIRST | SYNTAX_DASH | SYNTAX_EMPTY);
