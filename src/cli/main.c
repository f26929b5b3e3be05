/* main.c: coterie: options, the command, exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 no quorum. */
#include "commands.h"
#include "common/pager.h"
#include "common/progress.h"
#include "txn/delegated.h"
#include "txn/message.h"

#include "base/child.h"
#include "base/nearest.h"
#include "base/resolve.h"
#include "base/user_dirs.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static int unknown_command(const struct cli *cli, const char *name) {
        struct nearest near;
        char quoted[96];

        nearest_begin(&near, name);
        FOR_COMMANDS (c)
                nearest_offer(&near, name, c->name);
        (void)log_quote(name, strlen(name), quoted, sizeof(quoted));
        if (name[0] == '/') /* mount.fuse runs us if mount.fuse.coterie is missing */
                return cli_fail(cli, CTL_USAGE, "unknown command %s; to mount it, use the filesystem type \"coterie\"", quoted);
        if (near.name)
                return cli_fail(cli, CTL_USAGE, "unknown command %s; did you mean \"%s\"?", quoted, near.name);
        return cli_fail(cli, CTL_USAGE, "unknown command %s; coterie --help lists them", quoted);
}

/* What was printed has to arrive. */
static int finish(const struct cli *cli, int exit) {
        exit = pager_end(cli, exit);
        const char *why = fflush(stdout) != 0 ? strerror(errno) : ferror(stdout) ? "write error" : NULL;

        return why && exit == 0 ? cli_fail(cli, CTL_FAILED, "standard output: %s", why) : exit;
}

/* The number of one that is closed would go to the next file that is opened, and what we print into that. */
static void open_standard_files(void) {
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
                if (fcntl(fd, F_GETFD) < 0)
                        (void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY); /* EBADF, as before */
}

/* A user who runs no daemon asks the system's. */
static const char *default_run_dir(char own[RUN_DIR_MAX + 1]) {
        const char *environment = getenv("COTERIE_RUN_DIR");
        char socket_path[RUN_DIR_MAX + sizeof("/" CTL_SOCKET)];

        if (environment && environment[0])
                return environment;
        if (!user_run_dir(own))
                return RUN_DIR_SYSTEM;
        (void)snprintf(socket_path, sizeof(socket_path), "%s/" CTL_SOCKET, own);
        return access(socket_path, F_OK) == 0 || access(RUN_DIR_SYSTEM, F_OK) < 0 ? own : RUN_DIR_SYSTEM;
}

static int run_parsed(struct cli *cli, const struct arguments *global) {
        static char own_run_dir[RUN_DIR_MAX + 1];
        char why[RESOLVE_WHY];

        cli->run_dir = arg_text(global, "--run-dir") ?: default_run_dir(own_run_dir);
        cli->run_dir_given = arg_given(global, "--run-dir");
        cli->timeout_ms = arg_number(global, "--timeout");
        cli->write_guard = delegated_guard(cli);
        cli->no_pager = arg_given(global, "--no-pager");
        color_init((enum color_mode)arg_number(global, "--color"));
        cli->json = cli->json || cli->args.json;
        if (cli->json && (cli->args.command->syntax & SYNTAX_NO_JSON))
                return cli_usage(cli, "there is no JSON output");
        if (resolve_refuses(cli->run_dir, why))
                return cli_fail(cli, CTL_FAILED, "%s", why);
        return message_take(cli) ?: cli->args.command->run(cli);
}

/* argv is the command's name and what follows it. */
static int run(struct cli *cli, struct arguments *global, char **argv) {
        const struct cli_command *command = command_find(argv[0]);
        int exit = 0;

        if (!command)
                return unknown_command(cli, argv[0]);
        g_autofree char *error = arguments_parse(command, argv + 1, global, &cli->args);
        cli->command = command->name;
        if (error && command == &command_restore && cli->args.n > 0 && g_file_test(cli->args.words[0], G_FILE_TEST_IS_DIR))
                exit = cli_fail(cli, CTL_USAGE, "%s; for a repository, use `coterie repo restore`", error);
        else if (error)
                exit = cli_fail(cli, CTL_USAGE, "%s", error);
        else if (cli->args.help)
                help_print_command(&cli->args);
        else
                exit = run_parsed(cli, global);
        progress_end(); /* where it came to an early one */
        arguments_done(&cli->args);
        g_free(g_steal_pointer(&cli->message));
        return finish(cli, exit);
}

int main(int argc, char **argv) {
        CLEANUP(arguments_done) struct arguments a = {0};
        struct cli cli = {.typed_words = argv + (argc > 0)};
        char help_option[] = "--help";

        child_init();
        open_standard_files();
        g_autofree char *error = arguments_parse(&command_coterie, argv + (argc > 0), NULL, &a);
        if (error)
                return cli_fail(&cli, CTL_USAGE, "%s", error);
        cli.json = a.json;
        if (arg_given(&a, "--version"))
                return finish(&cli, command_version.run(&cli));
        bool help = a.n > 0 && strcmp(a.words[0], "help") == 0;
        if (help && strcmp(a.words[a.n - 1], "--no-pager") == 0)
                a.words[--a.n] = NULL;
        else if (help && !arg_given(&a, "--no-pager") && (a.n == 1 || command_find(a.words[1])))
                pager_begin(&cli);
        if (help && a.n > 1) { /* "help cluster add" is "cluster --help add" */
                a.words[0] = a.words[1];
                a.words[1] = help_option;
        }
        if (a.n > (help ? 1 : 0))
                return run(&cli, &a, a.words);
        help = help || a.help;
        help_print_overview(help ? stdout : stderr);
        return finish(&cli, help ? 0 : CTL_USAGE);
}
