/* log.c: `coterie log`: the cluster log, read and added to. */
#include "cli.h"
#include "common/interrupt.h"

#include "core/clusterlog.h"
#include "base/when.h"

#include <poll.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define FOLLOW_MS  500
#define LINE_BYTES 8192u

struct log_options {
        bool append, follow;
        const char *severity, *tag;
        uint64_t count, since; /* 0: all */
        char **words;          /* what is not an option */
        int n_words;
};

/* --- options */

static bool number(const char *text, uint64_t *ret) {
        char *end;
        errno = 0;
        *ret = strtoull(text, &end, 10);
        return errno == 0 && text[0] >= '0' && text[0] <= '9' && *end == '\0';
}

static bool since_time(const char *text, uint64_t *ret) {
        int64_t ms = 0;

        if (parse_time(text, (int64_t)time(NULL) * 1000, &ms) == -EINVAL) /* of two readings, the earlier one shows more */
                return false;
        *ret = (uint64_t)MAX_OF(ms / 1000, 1);
        return true;
}

static int parse(const struct cli *cli, int argc, char **argv, struct log_options *o) {
        const char *value;
        int i = 0;
        for (; i < argc && argv[i][0] == '-' && argv[i][1] != '\0'; i++) {
                if (strcmp(argv[i], "--") == 0) {
                        i++;
                        break;
                }
                if (strcmp(argv[i], "--append") == 0)
                        o->append = true;
                else if (strcmp(argv[i], "--follow") == 0 || strcmp(argv[i], "-f") == 0)
                        o->follow = true;
                else if ((value = cli_value("--severity", argc, argv, &i))) {
                        uint8_t severity;
                        if (clusterlog_severity(value, &severity) < 0)
                                return cli_bad_value(cli, "--severity", value, "emerg, alert, crit, err, warning, notice, info, debug");
                        o->severity = clusterlog_severity_text(severity);
                } else if ((value = cli_value("--tag", argc, argv, &i)))
                        o->tag = value;
                else if ((value = cli_value("-n", argc, argv, &i))) {
                        if (!number(value, &o->count) || o->count == 0)
                                return cli_bad_value(cli, "-n", value, "1 or more");
                } else if ((value = cli_value("--since", argc, argv, &i))) {
                        if (!since_time(value, &o->since))
                                return cli_bad_value(cli, "--since", value, TIME_SYNTAX);
                } else
                        return cli_usage(cli);
        }
        o->words = argv + i;
        o->n_words = argc - i;
        bool reads = o->follow || o->count || o->since;
        if (o->append ? reads : o->n_words > 0 || o->tag)
                return cli_usage(cli);
        return 0;
}

/* --- adding */

static int append_one(const struct cli *cli, const struct log_options *o, const char *text) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        const char *tag = o->tag;
        if (!tag || !tag[0])
                tag = getenv("SUDO_USER");
        if (!tag || !tag[0])
                tag = getenv("USER");
        return cli_ask(cli, 5,
                       (const char *const[]){"log", "append", o->severity ? o->severity : "info", tag && tag[0] ? tag : "root", text}, &r);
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
        if (o->n_words == 0)
                return append_lines(cli, o);
        size_t n = 1;
        for (int i = 0; i < o->n_words; i++)
                n += strlen(o->words[i]) + 1;
        cleanup_free char *text = xmalloc(n);
        text[0] = '\0';
        for (int i = 0; i < o->n_words; i++) {
                if (i > 0)
                        (void)strcat(text, " ");
                (void)strcat(text, o->words[i]);
        }
        int exit = append_one(cli, o, text);
        return exit != 0 ? exit : cli_done(cli, "added 1 message to the cluster log");
}

/* --- reading */

static const char *colour_of(const char *severity) {
        static const char *const red[] = {"emerg", "alert", "crit", "err"};
        for (size_t i = 0; i < ARRAY_LEN(red); i++)
                if (strcmp(severity, red[i]) == 0)
                        return "\033[31m";
        return strcmp(severity, "warning") == 0 ? "\033[33m" : NULL;
}

static void print_entry(const json_t *e, bool colours) {
        const char *severity = cli_text(e, "severity"), *colour = colours ? colour_of(severity) : NULL;
        uint64_t count = cli_number(e, "count");
        (void)printf("%s%s %s %s %s: %s", colour ? colour : "", cli_text(e, "time"), cli_text(e, "name"), severity, cli_text(e, "tag"),
                     cli_text(e, "text"));
        if (count > 1)
                (void)printf(" (%llu times)", (unsigned long long)count);
        (void)printf("%s\n", colour ? "\033[0m" : "");
}

static int ask(const struct cli *cli, const struct log_options *o, uint64_t after, json_t **ret) {
        char from[24], most[24], since[24];
        (void)snprintf(from, sizeof(from), "%llu", (unsigned long long)after);
        (void)snprintf(most, sizeof(most), "%llu", (unsigned long long)(after ? 0 : o->count));
        (void)snprintf(since, sizeof(since), "%llu", (unsigned long long)o->since);
        return cli_ask_json(cli, 6, (const char *const[]){"log", "read", from, most, o->severity ? o->severity : "debug", since}, ret);
}

static int follow(const struct cli *cli, const struct log_options *o, uint64_t last) {
        bool colours = isatty(STDOUT_FILENO) && !getenv("NO_COLOR");
        while (!interrupted()) {
                json_t *root = NULL, *e;
                size_t i;
                int exit = ask(cli, o, last, &root);
                if (exit != 0)
                        return interrupted() ? 0 : exit;
                json_array_foreach(json_object_get(root, "entries"), i, e) {
                        if (cli->json) {
                                cli_dump_json(e, stdout, JSON_COMPACT);
                                (void)putchar('\n');
                        } else {
                                print_entry(e, colours);
                        }
                }
                last = cli_number(root, "last");
                json_decref(root);
                if (fflush(stdout) != 0)
                        return cli_fail(cli, CTL_FAILED, "standard output: %s", strerror(errno));
                struct pollfd reader = {.fd = STDOUT_FILENO};
                if (!interrupted() && poll(&reader, 1, FOLLOW_MS) > 0) /* a signal ends it: looked at above */
                        return 0;                                      /* nobody reads it any more */
        }
        return 0;
}

int cli_log(struct cli *cli, int argc, char **argv) {
        struct log_options o = {0};
        json_t *root = NULL, *e;
        size_t i;
        int exit = parse(cli, argc, argv, &o);

        if (exit != 0)
                return exit;
        if (o.append)
                return append(cli, &o);
        if (o.follow)
                interrupt_catch();
        exit = ask(cli, &o, 0, &root);
        if (exit != 0)
                return exit;
        json_t *list = json_object_get(root, "entries");
        uint64_t last = cli_number(root, "last");
        bool colours = isatty(STDOUT_FILENO) && !getenv("NO_COLOR");
        if (cli->json && !o.follow)
                cli_print_json(list);
        else
                json_array_foreach(list, i, e) {
                        if (cli->json) {
                                cli_dump_json(e, stdout, JSON_COMPACT);
                                (void)putchar('\n');
                        } else {
                                print_entry(e, colours);
                        }
                }
        json_decref(root);
        if (!o.follow)
                return 0;
        (void)fflush(stdout); /* told by the next one */
        return follow(cli, &o, last);
}
