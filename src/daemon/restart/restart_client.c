/* restart_client.c: `coteried --restart RUN-DIR`, for package scripts. It does what `coterie
 * restart` does, which is in another package and may be missing or older. */
#include "ctl/client.h"
#include "daemon/daemon.h"

#include <stdio.h>

#define TIME_LIMIT "30s"
#define REPLY_MS   130000u /* each phase may take the whole time limit, the fallback included */

int daemon_ask_restart(const char *run_dir) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        cleanup_fd int fd = -1;
        errint_t error = ctl_connect(run_dir, REPLY_MS, &fd);

        if (error == 0)
                error = ctl_ask(fd, 2, (const char *const[]){"restart", TIME_LIMIT}, &r);
        if (error < 0) {
                (void)fprintf(stderr, "coteried: no response from the daemon at %s: %s\n", run_dir,
                              strerror(-error));
                return CTL_NO_DAEMON;
        }
        if (r.status != CTL_OK)
                (void)fprintf(stderr, "coteried: %s: %s\n", run_dir,
                              r.status == CTL_USAGE ? CTL_RESTART_TOO_OLD : r.message);
        return (int)r.status;
}
