/* restart.c: `coterie restart`. The connection outlives the daemon that accepted it: whichever
 * daemon serves the mount in the end sends the reply. */
#include "cli.h"
#include "common/progress.h"

#include "base/units.h"

#include <inttypes.h>
#include <string.h>

#define WITHIN_MS     30000u
#define WITHIN_MAX_MS 3600000u
#define PHASES        4u /* that may each take the whole time limit, the fallback included */

static int ask(struct cli *cli, uint64_t within_ms) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        cleanup_fd int fd = -1;
        char limit[32];

        (void)snprintf(limit, sizeof(limit), "%" PRIu64 "ms", within_ms);
        cli->timeout_ms += PHASES * within_ms; /* a restart gives no signs of life */
        progress_step(cli, "restarting the daemon", 0, PROGRESS_SHARE);
        errint_t error = ctl_connect(cli->run_dir, cli->timeout_ms, &fd);
        if (error == 0)
                error = ctl_ask(fd, 2, (const char *const[]){"restart", limit}, &r);
        progress_end();
        if (error < 0)
                return cli_fail_asking(cli, error);
        if (r.status == CTL_USAGE) /* the time limit is valid, so it is the command */
                return cli_fail(cli, CTL_USAGE, CTL_RESTART_TOO_OLD);
        return r.status == CTL_OK ? cli_done(cli, "restarted the daemon")
                                  : cli_fail(cli, (int)r.status, "%s", r.message);
}

int cli_restart(struct cli *cli, int argc, char **argv) {
        uint64_t within_ms = WITHIN_MS;

        for (int i = 0; i < argc; i++) {
                const char *value = cli_value("--within", argc, argv, &i);
                if (!value)
                        return cli_usage(cli);
                if (parse_duration_within(value, 1000, WITHIN_MAX_MS, &within_ms) < 0)
                        return cli_bad_value(cli, "--within", value, "1s to 1h");
        }
        /* A daemon that is stopped or hangs is reported within the usual time. */
        CLEANUP(ctl_result_done) struct ctl_result alive = {0};
        int exit = cli_ask(cli, 1, (const char *const[]){"status"}, &alive);
        return exit != 0 ? exit : ask(cli, within_ms);
}
