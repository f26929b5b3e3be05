/* trace.c: `coterie trace`: the trace ring of the daemon that runs, or what one that crashed has left in its run directory. */
#include "commands.h"

#include "base/resolve.h"
#include <limits.h>

static int print_live(const struct cli *cli) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_ask(cli, 1, (const char *const[]){"trace"}, &r);

        if (exit == 0)
                (void)fwrite(r.body, 1, r.len, stdout);
        return exit;
}

static int print_crash(const struct cli *cli) {
        char path[PATH_MAX], why[RESOLVE_WHY];
        cleanup_free char *text = NULL;
        size_t len = 0;

        (void)snprintf(path, sizeof(path), "%s/" CLI_CRASH_FILE, cli->run_dir);
        errint_t r = resolve_read(path, SIZE_MAX / 4, &text, &len, why);
        if (r == -ENOENT)
                return cli_fail(cli, CTL_FAILED, "%s does not exist: no daemon has crashed with this run directory", path);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, why);
        (void)fwrite(text, 1, len, stdout);
        return 0;
}

static int cli_trace(struct cli *cli) {
        return arg_given(&cli->args, "--crash") ? print_crash(cli) : print_live(cli);
}

const struct cli_command command_trace = COMMAND(
        "trace", NULL, cli_trace, "show the daemon's recent internal events",
        .help = "Each line has a time, in seconds of the monotonic clock, and an event.",
        .examples = "coterie trace | tail\n"
                    "coterie trace --crash",
        .options = OPTIONS(OPTION("--crash", "show the report that a crashed daemon left in its run directory: the cause and its last events")));
