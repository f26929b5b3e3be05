/* commands.c: the list of commands, and the options that precede them. */
#include "commands.h"

const struct command_group command_groups[] = {
        {"Check the state", {&command_status, &command_members, &command_nodes, &command_doctor, &command_usage, &command_locks}},
        {"Manage the cluster and the daemon",
         {&command_cluster, &command_get, &command_set, &command_rule, &command_sync, &command_scrub, &command_restart, &command_stop}},
        {"Change files and undo changes",
         {&command_edit, &command_put, &command_apply, &command_changes, &command_history,
          &command_show, &command_diff, &command_undo, &command_revert, &command_conflicts}},
        {"Back up, restore and migrate",
         {&command_backup, &command_restore, &command_repo, &command_dump, &command_load, &command_import, &command_export,
          &command_check}},
        {"Coordinate nodes", {&command_service, &command_lock, &command_watch, &command_log, &command_node}},
        {"Monitor and measure", {&command_top, &command_metrics, &command_trace, &command_wear, &command_bench, &command_probe_sync}},
        {"Other", {&command_completion, &command_version}},
        {0},
};

const struct cli_command command_coterie = {
        .operands = "[COMMAND…]",
        .help = "These options, except --version, may also follow the command. In every command, -- ends the options.\n\n"
                "exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 no quorum, 5 condition failed, "
                "6 dump of a damaged database",
        .options = OPTIONS(OPTION("--run-dir DIRECTORY", "the daemon's run directory ($COTERIE_RUN_DIR, your own, or /run/coterie)",
                                  .inherited = true),
                           OPTION("--timeout DURATION", "how long to wait for the daemon to respond", .fallback = "10s",
                                  DURATION(1000, 86400000, "1s to 24h"), .inherited = true),
                           OPTION_JSON,
                           OPTION("--color[=MODE]", "use colors: always, never, or auto for only on a terminal", .fallback = "auto",
                                  .valid = "always, never, auto", .inherited = true),
                           OPTION("--no-pager", "do not use a pager", .inherited = true),
                           OPTION("--help", "show this help; after a command, its arguments and examples", .alias = "-h",
                                  .inherited = true),
                           OPTION("--version", "print the version")),
        .syntax = SYNTAX_WRAPPER | SYNTAX_EMPTY,
};

const struct cli_command *command_find(const char *name) {
        FOR_COMMANDS (c)
                if (strcmp(c->name, name) == 0)
                        return c;
        return NULL;
}

static int version(struct cli *cli) {
        if (cli->json)
                (void)printf("{\n  \"version\": \"%s\"\n}\n", COTERIE_VERSION);
        else
                (void)printf("coterie %s\n", COTERIE_VERSION);
        return 0;
}

const struct cli_command command_version = COMMAND(
        "version", NULL, version, "print the version",
        .examples = "coterie version",
        .options = OPTIONS(OPTION_JSON));
