/* sync.c: `coterie sync`. */
#include "base/env.h"
#include "commands.h"
#include "common/progress.h"

#define STATUS_TIMEOUT_MS 500u
#define RETRY_MS          250u

struct syncing {
        const struct cli *cli;
        bool checkpoint;
        uint64_t home_bytes; /* before */
};

/* Describes the remaining work, from the daemon's status. */
static void describe_sync(void *ctx, char buf[PROGRESS_TOLD]) {
        struct syncing *s = ctx;
        json_auto_t *status =
                cli_ask_quietly(s->cli, STATUS_TIMEOUT_MS, 1, (const char *const[]){"status"});
        const json_t *store = json_object_get(status, "store");
        uint64_t appended = cli_number(store, "appended_sequence"),
                 flushed = cli_number(store, "flushed_sequence");
        uint64_t home = cli_number(json_object_get(status, "counters"), "home_bytes");
        char bytes[32];

        cli_bytes(home - MIN_OF(home, s->home_bytes), bytes, sizeof(bytes));
        if (!status)
                (void)snprintf(buf, PROGRESS_TOLD, "the daemon is not responding");
        else if (!cli_flag(status, "writable"))
                (void)snprintf(buf, PROGRESS_TOLD, "%s", cli_reason(status)); /* cut if need be */
        else if (flushed < appended)
                (void)snprintf(buf, PROGRESS_TOLD, "%llu operation%s not on disk yet",
                               (unsigned long long)(appended - flushed),
                               appended - flushed == 1 ? " is" : "s are");
        else if (s->checkpoint)
                (void)snprintf(buf, PROGRESS_TOLD, "%s written to the database", bytes);
}

/* A checkpoint would tear what another program is reading, and that one may never finish. */
static int ask_for_checkpoint(const struct cli *cli) {
        const uint64_t began_ms = env_now_ms();

        for (;;) {
                struct cli_problem p =
                        cli_try(cli, 2, (const char *const[]){"sync", "checkpoint"}, nullptr);
                if (p.exit != CTL_CONDITION)
                        return cli_tell(cli, p);
                if (env_now_ms() - began_ms >= cli->timeout_ms) {
                        p.exit = CTL_FAILED;
                        return cli_tell(cli, p);
                }
                (void)cli_drop(p);
                g_usleep(RETRY_MS * G_TIME_SPAN_MILLISECOND);
        }
}

static int cli_sync(struct cli *cli) {
        struct syncing s = {.cli = cli};
        const bool checkpoint = arg_given(&cli->args, "--checkpoint");

        progress_step(cli, checkpoint ? "checkpointing" : "flushing to disk", 0, PROGRESS_SHARE);
        if (progress_active()) {
                json_auto_t *status =
                        cli_ask_quietly(cli, STATUS_TIMEOUT_MS, 1, (const char *const[]){"status"});
                s.home_bytes = cli_number(json_object_get(status, "counters"), "home_bytes");
                s.checkpoint = checkpoint;
                progress_ask(describe_sync, &s);
        }
        int exit = checkpoint ? ask_for_checkpoint(cli)
                              : cli_ask(cli, 1, (const char *const[]){"sync"}, NULL);
        progress_end();
        return exit != 0 ? exit
                         : cli_done(cli, "all changes are on disk%s",
                                    checkpoint ? " and checkpointed into the database" : "");
}

const struct cli_command command_sync = COMMAND(
        "sync", NULL, cli_sync, "wait until all changes are on disk",
        .examples = "coterie sync\n"
                    "coterie sync --checkpoint",
        .options = OPTIONS(OPTION("--checkpoint", "also checkpoint the log into the database")));
