/* usage.c: `coterie usage`: who owns how much of the tree, and how much he may. */
#include "commands.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>

static void user_row(struct table *t, const json_t *user, uint64_t bytes_max, uint64_t inodes_max) {
        uint64_t uid = cli_number(user, "uid");
        const struct passwd *known = getpwuid((uid_t)uid);
        char number[24], bytes[32], inodes[24], most_bytes[32] = "-", most_inodes[24] = "-";
        (void)snprintf(number, sizeof(number), "%" PRIu64, uid);
        cli_bytes(cli_number(user, "bytes"), bytes, sizeof(bytes));
        (void)snprintf(inodes, sizeof(inodes), "%" PRIu64, cli_number(user, "inodes"));
        if (uid != 0 && bytes_max > 0)
                cli_bytes(bytes_max, most_bytes, sizeof(most_bytes));
        if (uid != 0 && inodes_max > 0)
                (void)snprintf(most_inodes, sizeof(most_inodes), "%" PRIu64, inodes_max);
        table_row(t, (const char *const[]){known ? known->pw_name : number, number, bytes, most_bytes, inodes, most_inodes});
}

static void print_usage(const json_t *usage) {
        const json_t *users = json_object_get(usage, "users");
        struct table *t = table_new(6);
        table_row(t, (const char *const[]){"USER", "UID", "SIZE", "LIMIT", "INODES", "LIMIT"});
        for (size_t i = 0; i < json_array_size(users); i++)
                user_row(t, json_array_get(users, i), cli_number(usage, "user_size_max"), cli_number(usage, "user_inodes_max"));
        table_print(t, stdout);
        table_free(t);
        if (cli_number(usage, "left_out") > 0)
                (void)printf("and %" PRIu64 " more with lower usage\n", cli_number(usage, "left_out"));
}

static int cli_usage_by_user(struct cli *cli) {
        return cli_report(cli, "usage", print_usage);
}

const struct cli_command command_usage = COMMAND(
        "usage", NULL, cli_usage_by_user, "show disk usage and quotas per user",
        .help = "Lists owners, largest first, with sizes as df counts them. The settings user_size_max and user_inodes_max are the "
                "quotas for each user other than root. A user at the limit gets EDQUOT (\"Disk quota exceeded\"), but can still remove "
                "and truncate files.",
        .examples = "coterie usage\n"
                    "coterie set user_size_max=100M user_inodes_max=10000",
        .options = OPTIONS(OPTION_JSON));
