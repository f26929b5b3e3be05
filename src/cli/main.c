/* main.c: coterie: options, the command, exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 no quorum. */
#include "commands.h"
#include "common/progress.h"

#include "base/child.h"
#include "base/nearest.h"
#include "base/resolve.h"
#include "base/user_dirs.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static const struct cli_command *find(const char *name) {
        FOR_COMMANDS (c)
                if (strcmp(c->name, name) == 0)
                        return c;
        return NULL;
}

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
        const char *why = fflush(stdout) != 0 ? strerror(errno) : ferror(stdout) ? "write error" : NULL;

        return why && exit == 0 ? cli_fail(cli, CTL_FAILED, "standard output: %s", why) : exit;
}

static int run(struct cli *cli, const char *name, char **argv) {
        const struct cli_command *command = find(name);
        int exit = 0;

        if (!command)
                return unknown_command(cli, name);
        g_autofree char *error = arguments_parse(command, argv, &cli->args);
        cli->command = command->name;
        cli->json = cli->json || cli->args.json;
        if (error && command == &command_restore && cli->args.n > 0 && g_file_test(cli->args.words[0], G_FILE_TEST_IS_DIR))
                exit = cli_fail(cli, CTL_USAGE, "%s; for a repository, use `coterie repo restore`", error);
        else if (error)
                exit = cli_fail(cli, CTL_USAGE, "%s", error);
        else if (cli->args.help)
                help_print_command(command);
        else
                exit = cli->args.command->run(cli);
        progress_end(); /* where it came to an early one */
        arguments_done(&cli->args);
        return finish(cli, exit);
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

int main(int argc, char **argv) {
        char own_run_dir[RUN_DIR_MAX + 1], why[RESOLVE_WHY];
        CLEANUP(arguments_done) struct arguments a = {0};
        struct cli cli = {0};

        child_init();
        open_standard_files();
        g_autofree char *error = arguments_parse(&command_coterie, argv + (argc > 0), &a);
        if (error)
                return cli_fail(&cli, CTL_USAGE, "%s", error);
        cli.run_dir = arg_text(&a, "--run-dir") ?: default_run_dir(own_run_dir);
        cli.run_dir_given = arg_given(&a, "--run-dir");
        cli.timeout_ms = arg_number(&a, "--timeout");
        cli.json = a.json;
        if (arg_given(&a, "--version"))
                return finish(&cli, command_version.run(&cli));
        bool help = a.n > 0 && strcmp(a.words[0], "help") == 0;
        if (help && a.n > 1)
                return run(&cli, a.words[1], (char *[]){(char[]){"--help"}, NULL});
        if (a.n > 0 && !help)
                return resolve_refuses(cli.run_dir, why) ? cli_fail(&cli, CTL_FAILED, "%s", why) : run(&cli, a.words[0], a.words + 1);
        help = help || a.help;
        help_print_overview(help ? stdout : stderr);
        return finish(&cli, help ? 0 : CTL_USAGE);
}
