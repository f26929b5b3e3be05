/* commands.h: the commands of `coterie`. Each has its table in the file that implements it. */
#pragma once

#include "cli.h"

extern const struct cli_command command_apply, command_backup, command_bench, command_changes,
        command_check, command_cluster, command_completion, command_conflicts, command_diff,
        command_doctor, command_dump, command_edit, command_export, command_get, command_history,
        command_import, command_load, command_lock, command_locks, command_log, command_members,
        command_metrics, command_node, command_nodes, command_probe_sync, command_put, command_repo,
        command_restart, command_restore, command_revert, command_rule, command_scrub,
        command_service, command_set, command_show, command_status, command_stop, command_sync,
        command_top, command_trace, command_undo, command_usage, command_version, command_watch,
        command_wear;
extern const struct cli_command command_coterie; /* the options before the command */

struct command_group {
        const char *title;
        const struct cli_command *commands[12]; /* ended by NULL */
};
extern const struct command_group command_groups[]; /* ended by one without a title */

#define FOR_COMMANDS(c)                                                                            \
        for (const struct command_group *group = command_groups; group->title; group++)            \
                for (const struct cli_command *const *next = group->commands, *c = *next; (c);     \
                     (c) = *++next)

const struct cli_command *command_find(const char *name); /* NULL if there is none */

int cluster_status(struct cli *cli); /* observe/status.c */
/* What `cluster enroll` runs for `service adopt`; see adopt/adopt_node.h. */
char *adopt_node_serve(const struct cli *cli, const json_t *request, json_t *reply);

/* help/help.c */
void help_print_overview(FILE *f);
void help_print_command(const struct arguments *a); /* the page of its subcommand */
