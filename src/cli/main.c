/* main.c: coterie: options, the command, exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 no quorum. */
#include "common/progress.h"

#include "base/units.h"
#include "base/nearest.h"
#include "base/user_dirs.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define GROUP_SIZE 10

/* A command that is in no group is listed under the last one. */
static const struct {
        const char *title, *names[GROUP_SIZE];
} groups[] = {
        {"Check the state", {"status", "members", "doctor", "usage", "locks"}},
        {"Manage the cluster and the daemon", {"cluster", "get", "set", "rule", "sync", "restart", "stop"}},
        {"Change files and undo changes", {"put", "apply", "history", "show", "diff", "revert", "conflicts"}},
        {"Back up, restore and migrate", {"backup", "restore", "repo", "dump", "load", "import", "export", "check"}},
        {"Coordinate nodes", {"lock", "watch", "log", "node"}},
        {"Monitor and measure", {"top", "metrics", "trace", "bench", "probe-sync"}},
        {"Other", {"completion", "version"}},
};

static const struct cli_command *find(const char *name) {
        for (size_t i = 0; i < cli_commands_n; i++)
                if (strcmp(cli_commands[i].name, name) == 0)
                        return &cli_commands[i];
        return NULL;
}

static bool is_grouped(const char *name) {
        for (size_t g = 0; g < ARRAY_LEN(groups); g++)
                for (size_t i = 0; i < GROUP_SIZE && groups[g].names[i]; i++)
                        if (strcmp(groups[g].names[i], name) == 0)
                                return true;
        return false;
}

static void print_command(FILE *f, const struct cli_command *command) {
        if (command)
                (void)fprintf(f, "  %-10s  %s\n", command->name, command->summary);
}

static void print_help(FILE *f) {
        (void)fprintf(f, "usage: coterie [--run-dir DIRECTORY] [--timeout DURATION] [--json] COMMAND [ARGUMENTS]\n");
        for (size_t g = 0; g < ARRAY_LEN(groups); g++) {
                (void)fprintf(f, "\n%s:\n", groups[g].title);
                for (size_t i = 0; i < GROUP_SIZE && groups[g].names[i]; i++)
                        print_command(f, find(groups[g].names[i]));
        }
        for (size_t i = 0; i < cli_commands_n; i++)
                if (!is_grouped(cli_commands[i].name))
                        print_command(f, &cli_commands[i]);
        (void)fprintf(f, "\nOptions:\n"
                         "  --run-dir DIRECTORY  the daemon's run directory ($COTERIE_RUN_DIR, your own, or /run/coterie)\n"
                         "  --timeout DURATION   how long to wait for the daemon to respond (10s)\n"
                         "  --json               print JSON\n"
                         "  --help               show this help; after a command, its arguments and examples\n"
                         "  --version            print the version\n\n"
                         "exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 no quorum, 5 condition failed\n");
}

static int unknown_command(const struct cli *cli, const char *name) {
        struct nearest near;
        char quoted[96];

        nearest_begin(&near, name);
        for (size_t i = 0; i < cli_commands_n; i++)
                nearest_offer(&near, name, cli_commands[i].name);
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

static int run(struct cli *cli, const struct cli_command *command, int argc, char **argv) {
        int n = 0;
        bool rest = false; /* behind "--" all is the command's own */

        for (int i = 0; i < argc; i++) {
                rest = rest || strcmp(argv[i], "--") == 0;
                if (rest) {
                        argv[n++] = argv[i];
                        continue;
                }
                if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
                        cli_print_command_help(command);
                        return finish(cli, 0);
                }
                if (strcmp(argv[i], "--json") == 0)
                        cli->json = true;
                else
                        argv[n++] = argv[i];
        }
        cli->argc = n;
        cli->argv = argv;
        int exit = command->run(cli, n, argv);
        progress_end(); /* where it came to an early one */
        return finish(cli, exit);
}

static int bad_option(const struct cli *cli, const char *option) {
        static const char *const valued[] = {"--run-dir", "--timeout"};
        char quoted[96];

        for (size_t i = 0; i < ARRAY_LEN(valued); i++)
                if (strncmp(option, valued[i], strlen(valued[i])) == 0 && strchr("=", option[strlen(valued[i])])) /* or its end */
                        return cli_fail(cli, CTL_USAGE, "%s needs a value; coterie --help shows the usage", valued[i]);
        return cli_fail(cli, CTL_USAGE, "unknown option %s; coterie --help shows the usage",
                        log_quote(option, strlen(option), quoted, sizeof(quoted)));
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
        char own_run_dir[RUN_DIR_MAX + 1];
        const char *value;
        struct cli cli = {.run_dir = default_run_dir(own_run_dir), .timeout_ms = CLI_TIMEOUT_MS};
        int i = 1;

        open_standard_files();
        for (; i < argc && argv[i][0] == '-'; i++) {
                if ((value = cli_value("--run-dir", argc, argv, &i))) {
                        cli.run_dir = value;
                } else if ((value = cli_value("--timeout", argc, argv, &i))) {
                        if (parse_duration_within(value, 1000, 86400000, &cli.timeout_ms) < 0)
                                return cli_bad_value(&cli, "--timeout", value, "1s to 24h");
                } else if (strcmp(argv[i], "--json") == 0) {
                        cli.json = true;
                } else if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
                        print_help(stdout);
                        return finish(&cli, 0);
                } else if (strcmp(argv[i], "--version") == 0) {
                        return finish(&cli, cli_version(&cli, 0, NULL));
                } else {
                        return bad_option(&cli, argv[i]);
                }
        }
        if (i >= argc) {
                print_help(stderr);
                return CTL_USAGE;
        }
        if (strcmp(argv[i], "help") == 0 && i + 1 < argc && find(argv[i + 1])) { /* help COMMAND: as COMMAND --help */
                cli.command = argv[i + 1];
                return run(&cli, find(argv[i + 1]), 1, (char *[]){(char[]){"--help"}, NULL});
        }
        if (strcmp(argv[i], "help") == 0 && i + 1 < argc)
                return unknown_command(&cli, argv[i + 1]);
        if (strcmp(argv[i], "help") == 0) {
                print_help(stdout);
                return finish(&cli, 0);
        }
        const struct cli_command *command = find(argv[i]);
        if (!command)
                return unknown_command(&cli, argv[i]);
        cli.command = command->name;
        return run(&cli, command, argc - i - 1, argv + i + 1);
}
