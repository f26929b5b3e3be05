/* locks.c: `coterie locks`: who holds a lock or waits for one, on all nodes. */
#include "commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static void range_text(const json_t *l, char *buf, size_t size) {
        const json_t *end = json_object_get(l, "end");
        if (!json_object_get(l, "start"))
                (void)snprintf(buf, size, "-");
        else if (json_integer_value(end) == INT64_MAX)
                (void)snprintf(buf, size, "%" PRIu64 "-", cli_number(l, "start"));
        else
                (void)snprintf(buf, size, "%" PRIu64 "-%" PRIu64, cli_number(l, "start"), cli_number(l, "end"));
}

static void print_locks(const json_t *list) {
        struct table *t = table_new(9);
        table_row(t, (const char *const[]){"NODE", "PID", "COMMAND", "AGE", "KIND", "MODE", "STATE", "RANGE", "PATH"});
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *l = json_array_get(list, i);
                char node[24], pid[24], age[24], range[48];
                const char *name = cli_text(l, "name");
                (void)snprintf(node, sizeof(node), "%" PRIu64, cli_number(l, "node"));
                (void)snprintf(pid, sizeof(pid), "%" PRIu64, cli_number(l, "pid"));
                if (json_object_get(l, "age"))
                        (void)snprintf(age, sizeof(age), "%" PRIu64 " s", cli_number(l, "age"));
                else
                        (void)snprintf(age, sizeof(age), "-");
                range_text(l, range, sizeof(range));
                const char *path = json_object_get(l, "lease") ? cli_text(l, "lease") : cli_text(l, "path");
                table_row(t, (const char *const[]){name[0] && strcmp(name, "-") != 0 ? name : node, pid, cli_text(l, "command"), age,
                                                   cli_text(l, "kind"), cli_text(l, "mode"), cli_text(l, "state"), range,
                                                   path[0] ? path : "(no name)"});
        }
        table_print(t, stdout);
        table_free(t);
}

static int cli_locks(struct cli *cli) {
        return cli_report(cli, "locks", print_locks);
}

const struct cli_command command_locks = COMMAND(
        "locks", NULL, cli_locks, "list held and awaited locks on all nodes",
        .help = "Lists flock(2) and fcntl(2) locks, and leases. Locks that the kernel manages itself (all with posix_locks=local, "
                "otherwise flock(2) on directories) are shown for this node only, as in /proc/locks: without an age, and for "
                "F_OFD_SETLK without a process. A process on this node that has lost a lock or lease is listed as fenced: its changes "
                "fail until it closes the lock.",
        .examples = "coterie locks",
        .options = OPTIONS(OPTION_JSON));
