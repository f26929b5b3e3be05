/* cli.h: what the commands of `coterie` share. */
#pragma once

#include "base/log.h"
#include "ctl/client.h"

#include <jansson.h>
#include <stdio.h>

#define CLI_TIMEOUT_MS 10000u

struct cli {
        const char *run_dir;
        uint64_t timeout_ms; /* for a sign of life from the daemon */
        bool json;
        const char *command;
        int argc; /* what the command was given, for cli_usage */
        char **argv;
        void (*before_message)(void); /* NULL; else leaves a screen on which the line would be lost */
};
struct cli_command {
        const char *name, *arguments, *summary;
        const char *help;                                /* more lines, with examples */
        int (*run)(struct cli *cli, int argc, char **argv); /* argv: after the command's name, --json and --help taken out; returns the exit code */
};
extern const struct cli_command cli_commands[];
extern const size_t cli_commands_n;

/* One line on standard error; returns the exit code. */
int cli_fail(const struct cli *cli, int exit, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* What of its arguments is no option of the command, with the one that may have been meant; else the command's usage line. */
int cli_usage(const struct cli *cli);
/* The same, naming an argument that is left over. */
int cli_unexpected(const struct cli *cli, const char *word);
/* A usage error that names the missing argument. */
int cli_missing(const struct cli *cli, const char *what);
/* Says in one line what a command has changed, unless --json was given; returns 0. */
int cli_done(const struct cli *cli, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int cli_bad_value(const struct cli *cli, const char *option, const char *value, const char *valid);
/* The value of option `name` at argv[*i], behind it or joined with '='; NULL: another option, or it has none. */
const char *cli_value(const char *name, int argc, char **argv, int *i);
/* completion.c: is it an option of the command, as its usage and help have them? Else the nearest is told, or "". */
bool cli_knows_option(const struct cli_command *c, const char *option, size_t n, char ret_near[64]);
int cli_fail_asking(const struct cli *cli, errint_t error); /* what ctl_connect or ctl_ask returned */
/* Asks the daemon; 0 with the answer, or the exit code after the line was printed. */
int cli_ask(const struct cli *cli, size_t n, const char *const *words, struct ctl_result *ret);
/* Asks and parses the body. */
int cli_ask_json(const struct cli *cli, size_t n, const char *const *words, json_t **ret);
/* NULL: no daemon answers, or not with JSON. Any thread. */
json_t *cli_ask_quietly(const struct cli *cli, uint64_t timeout_ms, size_t n, const char *const *words);
/* These escape what a terminal would act on, which JSON itself does not ask for. */
void cli_print_json(const json_t *j);
void cli_dump_json(const json_t *j, FILE *f, size_t flags);
const char *cli_text(const json_t *o, const char *key); /* "" if it has none */
uint64_t cli_number(const json_t *o, const char *key);  /* 0 likewise */
void cli_bytes(uint64_t v, char *buf, size_t size); /* "1.5 MiB" */

/* "1 backup", "2 backups". */
struct counted {
        char text[64];
};
struct counted counted(uint64_t n, const char *one, const char *several);

/* help.c */
void cli_print_command_help(const struct cli_command *c);

/* files.c */
errint_t cli_write_all(int fd, const void *p, size_t n);
errint_t cli_flush_directory_of(const char *path); /* so that the name at path is on the medium */
/* A whole file of at most max bytes, ended by a zero; NULL: *ret_error says why (-EFBIG). */
char *cli_read_all(const char *path, size_t max, size_t *ret_len, errint_t *ret_error);

/* Left-aligned columns, as wide as their widest cell. Cells are copied. */
struct table;
/* What a terminal would act on is escaped, between quotes: names of files and programs are whatever their users like. malloc'ed. */
char *cli_shown(const char *s);
struct table *table_new(size_t columns);
void table_row(struct table *t, const char *const *cells); /* copied, as cli_shown */
void table_print(struct table *t, FILE *f);
/* The width of the terminal on standard output; 0 if there is none. */
size_t cli_terminal_width(void);
/* To standard output. On a terminal the last column is wrapped, or goes below its row if too little room is left. */
void table_print_wrapped(struct table *t);
void table_free(struct table *t);

int cli_status(struct cli *cli, int argc, char **argv);
int cli_members(struct cli *cli, int argc, char **argv);
int cli_locks(struct cli *cli, int argc, char **argv);
int cli_lock(struct cli *cli, int argc, char **argv);
int cli_cluster(struct cli *cli, int argc, char **argv);
int cli_usage_by_user(struct cli *cli, int argc, char **argv);
int cli_sync(struct cli *cli, int argc, char **argv);
int cli_get(struct cli *cli, int argc, char **argv);
int cli_set(struct cli *cli, int argc, char **argv);
int cli_rule(struct cli *cli, int argc, char **argv);
int cli_log(struct cli *cli, int argc, char **argv);
int cli_node(struct cli *cli, int argc, char **argv);
int cli_put(struct cli *cli, int argc, char **argv);
int cli_apply(struct cli *cli, int argc, char **argv);
int cli_metrics(struct cli *cli, int argc, char **argv);
#define CLI_CRASH_FILE "trace.txt" /* in the run directory: guardian/crash.h */
int cli_trace(struct cli *cli, int argc, char **argv);
int cli_restart(struct cli *cli, int argc, char **argv);
int cli_stop(struct cli *cli, int argc, char **argv);
int cli_check(struct cli *cli, int argc, char **argv);
int cli_dump(struct cli *cli, int argc, char **argv);
int cli_load(struct cli *cli, int argc, char **argv);
int cli_backup(struct cli *cli, int argc, char **argv);
int cli_restore(struct cli *cli, int argc, char **argv);
int cli_import(struct cli *cli, int argc, char **argv);
int cli_export(struct cli *cli, int argc, char **argv);
int cli_repo(struct cli *cli, int argc, char **argv);
int cli_bench_stream(struct cli *cli, int argc, char **argv);
int cli_conflicts(struct cli *cli, int argc, char **argv);
int cli_doctor(struct cli *cli, int argc, char **argv);
int cli_completion(struct cli *cli, int argc, char **argv);
int cli_top(struct cli *cli, int argc, char **argv);
int cli_history(struct cli *cli, int argc, char **argv);
int cli_show(struct cli *cli, int argc, char **argv);
int cli_diff(struct cli *cli, int argc, char **argv);
int cli_revert(struct cli *cli, int argc, char **argv);
int cli_watch(struct cli *cli, int argc, char **argv);
int cli_bench(struct cli *cli, int argc, char **argv);
int cli_probe_sync(struct cli *cli, int argc, char **argv);
int cli_version(struct cli *cli, int argc, char **argv);
