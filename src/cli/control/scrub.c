/* scrub.c: `coterie scrub`. */
#include "commands.h"
#include "common/progress.h"

static void print_result(const json_t *scrub) {
        const uint64_t versions = cli_number(scrub, "damaged_versions");
        const uint64_t lost = cli_number(scrub, "lost_versions");
        cleanup_free char *damage = cli_shown(cli_text(scrub, "damage"));
        char bytes[32];

        cli_bytes(cli_number(scrub, "bytes"), bytes, sizeof(bytes));
        if (damage[0])
                (void)printf("repaired from memory: %s\n", damage);
        else
                (void)printf("the %s is sound (%s read)\n", versions > 0 ? "tree" : "database",
                             bytes);
        if (lost > 0)
                (void)printf("the history has lost %s\n",
                             counted(lost, "old version", "old versions").text);
        if (versions > 0)
                (void)printf("%s damaged, and cannot be repaired\n",
                             counted(versions, "old version in the history is",
                                     "old versions in the history are")
                                     .text);
}

static int cli_scrub(struct cli *cli) {
        json_auto_t *scrub = NULL;

        progress_step(cli, "verifying the database", 0, PROGRESS_SHARE);
        int exit = cli_ask_json(cli, 1, (const char *const[]){"scrub"}, &scrub);
        progress_end();
        if (exit != 0)
                return exit;
        const char *failure = cli_text(scrub, "failure"), *damage = cli_text(scrub, "damage");
        if (cli->json)
                cli_print_json(scrub);
        if (failure[0] && damage[0])
                return cli_fail(cli, CTL_FAILED,
                                "cannot repair the database (%s): %s; keep the daemon running, fix "
                                "the cause and scrub again",
                                failure, damage);
        if (failure[0])
                return cli_fail(cli, CTL_FAILED, "cannot scrub the database: %s", failure);
        if (!cli->json)
                print_result(scrub);
        return 0;
}

const struct cli_command command_scrub = COMMAND(
        "scrub", NULL, cli_scrub, "verify the database on disk, and repair it from memory",
        .help = "The daemon reads its files from the device, and writes nothing if they are sound. "
                "The exit status is 0 if they are sound or were repaired, and 1 if the repair has "
                "failed: the node then refuses writes until a scrub succeeds. If the command is "
                "interrupted, the daemon finishes the scrub.",
        .examples = "coterie scrub\n"
                    "coterie scrub --json",
        .options = OPTIONS(OPTION_JSON));
