/* repo.c: `coterie repo`: parses the arguments, opens the repository and runs a subcommand. */
#include "session.h"

#include "base/nearest.h"
#include "common/interrupt.h"
#include "common/progress.h"
#include "config/options.h"
#include "repo/stream.h"

#include <signal.h>

static int repo_command_init(struct repo_session *s);

static const struct subcommand {
        const char *name, *usage; /* the usage also says which options it takes */
        size_t min_words, max_words;
        int (*run)(struct repo_session *s);
} subcommands[] = {
        {"init", "DIR", 0, 0, repo_command_init},
        {"backup", "DIR [--sync-level none|filesystem|file]", 0, 0, repo_command_backup},
        {"list", "DIR", 0, 0, repo_command_list},
        {"diff", "DIR [[ID] ID]", 0, 2, repo_command_diff},
        {"restore", "DIR ID|latest (--to DIRECTORY [--overwrite] [PATH...] | --db FILE)", 1,
         SIZE_MAX, repo_command_restore},
        {"verify", "DIR [--order index|inode|auto] [--verbose]", 0, 0, repo_command_verify},
        {"prune",
         "DIR [--keep-last N] [--keep-hourly N] [--keep-daily N] [--keep-weekly N] [--keep-monthly N] [--dry-run]",
         0, 0, repo_command_prune},
        {"export", "DIR FILE|DEVICE|- [--commit-bytes SIZE] [--overwrite]", 1, 1,
         repo_command_export},
        {"import", "DIR FILE|DEVICE|- [--sync-level none|filesystem|file]", 1, 1,
         repo_command_import},
};

static int usage(const struct cli *cli, const struct subcommand *sub, const char *problem) {
        return cli_fail(cli, CTL_USAGE, "%s; usage: coterie repo %s %s; see coterie repo --help",
                        problem, sub->name, sub->usage);
}

static bool takes_option(const struct subcommand *sub, const char *option) {
        size_t n = strlen(option);
        for (const char *at = strstr(sub->usage, option); at; at = strstr(at + 1, option))
                if (n > 2 && (at[n] == ' ' || at[n] == ']'))
                        return true;
        return false;
}

static int choice(const char *value, const char *const *names) {
        for (int i = 0; names[i]; i++)
                if (strcmp(value, names[i]) == 0)
                        return i;
        return -1;
}

static int set_value(const struct cli *cli, struct repo_arguments *a, const char *option,
                     const char *value) {
        static const char *const rules[] = {"--keep-last",   "--keep-hourly",  "--keep-daily",
                                            "--keep-weekly", "--keep-monthly", NULL};
        int rule = choice(option, rules);
        if (rule >= 0) {
                if (!g_ascii_string_to_unsigned(value, 10, 1, UINT32_MAX, &a->keep[rule], NULL))
                        return cli_bad_value(cli, option, value, "a count of 1 or more");
        } else if (strcmp(option, "--sync-level") == 0) {
                int level =
                        choice(value, (const char *const[]){"none", "filesystem", "file", NULL});
                if (level < 0)
                        return cli_bad_value(cli, option, value, "none, filesystem, file");
                a->sync = (enum repo_sync)level;
        } else if (strcmp(option, "--order") == 0) {
                int order = choice(value, (const char *const[]){"index", "inode", "auto", NULL});
                if (order < 0)
                        return cli_bad_value(cli, option, value, "index, inode, auto");
                a->order = (enum verify_order)order;
        } else if (strcmp(option, "--commit-bytes") == 0) {
                if (parse_bytes(value, &a->commit_bytes) < 0 || a->commit_bytes < STREAM_BLOCK)
                        return cli_bad_value(cli, option, value,
                                             "a size of 256K or more, such as 128G");
        } else {
                *(strcmp(option, "--to") == 0 ? &a->to : &a->database) = value;
        }
        return 0;
}

static int parse_option(const struct cli *cli, const struct subcommand *sub,
                        struct repo_arguments *a, int *i) {
        const char *word = cli->argv[*i];
        g_autofree char *option = g_strndup(word, strcspn(word, "="));
        char problem[160];
        char quoted[96];
        bool *flag = strcmp(option, "--dry-run") == 0     ? &a->dry_run
                     : strcmp(option, "--overwrite") == 0 ? &a->overwrite
                     : strcmp(option, "--verbose") == 0   ? &a->verbose
                                                          : NULL;
        if (strncmp(word, "--", 2) != 0 || !takes_option(sub, flag ? word : option)) {
                (void)snprintf(problem, sizeof(problem), "unknown option %s",
                               log_quote(word, strlen(word), quoted, sizeof(quoted)));
                return usage(cli, sub, problem);
        }
        if (flag) {
                *flag = true;
                return 0;
        }
        const char *value = cli_value(option, cli->argc, cli->argv, i);
        if (value && value == cli->argv[*i] && strncmp(value, "--", 2) == 0) /* the next option */
                value = NULL;
        (void)snprintf(problem, sizeof(problem), "%s needs a value", option);
        return value ? set_value(cli, a, option, value) : usage(cli, sub, problem);
}

static int parse(const struct cli *cli, const struct subcommand *sub, struct repo_arguments *a) {
        bool options_end = false;
        for (int i = 1; i < cli->argc; i++) {
                const char *word = cli->argv[i];
                int exit = 0;
                if (!options_end && strcmp(word, "--") == 0)
                        options_end = true;
                else if (!options_end && word[0] == '-' && word[1] != '\0')
                        exit = parse_option(cli, sub, a, &i);
                else if (word[0] == '\0')
                        exit = usage(cli, sub, "an argument is empty");
                else if (!a->directory)
                        a->directory = word;
                else
                        a->words[a->n_words++] = word;
                if (exit != 0)
                        return exit;
        }
        bool restores = sub->run == repo_command_restore;
        if (!a->directory)
                return usage(cli, sub, "the repository's directory is missing");
        if (a->n_words < sub->min_words)
                return usage(cli, sub,
                             restores ? "the backup's id is missing"
                                      : "the stream's file is missing");
        if (a->n_words > sub->max_words)
                return usage(cli, sub, "too many arguments");
        if (restores && !a->to == !a->database)
                return usage(cli, sub, "give either --to or --db");
        if (a->database && (a->n_words > 1 || a->overwrite))
                return usage(cli, sub, "--db restores the whole tree into a new database");
        return 0;
}

static int repo_command_init(struct repo_session *s) {
        cleanup_free char *shown = cli_shown(s->arguments.directory);
        if (repo_init(s->repo) < 0)
                return session_fail(s);
        session_print(s, stdout,
                      json_pack("{s:o, s:i}", "repository", json_escaped(s->arguments.directory),
                                "format", REPO_VERSION),
                      "created the repository %s", shown);
        return 0;
}

static void warn(void *ctx, const char *text) {
        (void)cli_fail(ctx, 0, "%s", text);
}

static int run(struct repo_session *s, const struct subcommand *sub) {
        struct repo_hooks hooks = {
                .interrupted = interrupted, .warn = warn, .progress = progress_done, .ctx = s->cli};
        CLEANUP(repo_freep) struct repo *repo = repo_new(s->arguments.directory, &hooks);
        CLEANUP(chunks_freep) struct chunks *chunks = chunks_new(repo, s->arguments.sync);
        s->repo = repo;
        s->chunks = chunks;

        interrupt_catch();
        ctl_gives_up = NULL; /* an interrupted backup still has to release the daemon's image */
        (void)signal(SIGXFSZ, SIG_IGN);
        bool exclusive = sub->run == repo_command_prune && !s->arguments.dry_run;
        int exit = sub->run != repo_command_init && repo_open(repo, exclusive) < 0 ? session_fail(s)
                                                                                   : sub->run(s);
        if (s->backups)
                g_array_unref(steal_pointer(&s->backups));
        s->repo = NULL;
        s->chunks = NULL;
        return exit;
}

int cli_repo(struct cli *cli, int argc, char **argv) {
        cleanup_free const char **words = xcalloc((size_t)argc + 1, sizeof(*words));
        struct repo_session s = {.cli = cli,
                                 .arguments = {.words = words,
                                               .sync = REPO_SYNC_FILESYSTEM,
                                               .order = VERIFY_AUTO,
                                               .commit_bytes = STREAM_COMMIT_BYTES}};
        struct nearest near;
        char quoted[96];

        if (argc == 0)
                return cli_missing(cli, "a subcommand, such as init or backup,");
        nearest_begin(&near, argv[0]);
        for (const struct subcommand *sub = subcommands; sub < subcommands + ARRAY_LEN(subcommands);
             sub++) {
                nearest_offer(&near, argv[0], sub->name);
                if (strcmp(argv[0], sub->name) != 0)
                        continue;
                int exit = parse(cli, sub, &s.arguments);
                return exit != 0 ? exit : run(&s, sub);
        }
        if (!near.name || argv[0][0] == '-')
                return cli_usage(cli);
        return cli_fail(cli, CTL_USAGE, "unknown subcommand %s; did you mean \"%s\"?",
                        log_quote(argv[0], strlen(argv[0]), quoted, sizeof(quoted)), near.name);
}
