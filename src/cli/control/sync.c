/* sync.c: `coterie sync`. */
#include "commands.h"
#include "common/progress.h"

#define STATUS_TIMEOUT_MS 500u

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

/* A checkpoint waits for a program that is reading the database, and that one may never finish. */
static int ask(const struct cli *cli, bool checkpoint) {
        CLEANUP(ctl_result_done) struct ctl_result r = {};
        cleanup_fd int fd = -1;
        errint_t error = ctl_connect(cli->run_dir, cli->timeout_ms, &fd);

        if (error == 0)
                error = ctl_send(fd, checkpoint ? 2 : 1,
                                 (const char *const[]){"sync", "checkpoint"});
        if (error == 0)
                error = ctl_next_within(fd, cli->timeout_ms, &r);
        if (error < 0)
                return cli_fail_asking(cli, error);
        return r.status == CTL_OK ? 0 : cli_fail(cli, (int)r.status, "%s", r.message);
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
        int exit = ask(cli, checkpoint);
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
