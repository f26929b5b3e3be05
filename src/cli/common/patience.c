/* patience.c: see patience.h. */
#include "patience.h"

#include "base/env.h"

#include <glib.h>
#include <unistd.h>

#define POLL_MS       100u
#define ANSWER_MIN_MS 1000u /* for the last attempt */

static uint64_t left_ms(const struct patience *p) {
        const uint64_t now_ms = env_monotonic_ms(env_system());

        return p->until_ms > now_ms ? p->until_ms - now_ms : 0;
}

struct patience patience_begin(const struct cli *cli, uint64_t duration_ms) {
        return (struct patience){.cli = cli,
                                 .until_ms = env_monotonic_ms(env_system()) + duration_ms};
}

void patience_done(struct patience *p) {
        g_free(p->reason);
}

json_t *patience_ask(struct patience *p, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};
        cleanup_fd int fd = -1;

        g_clear_pointer(&p->reason, g_free);
        const uint64_t timeout_ms = MAX_OF(left_ms(p), (uint64_t)ANSWER_MIN_MS);
        errint_t error = ctl_connect(p->cli->run_dir, timeout_ms, &fd);
        if (error == 0)
                error = ctl_ask(fd, n, words, &result);
        if (error == -EACCES || error == -EPROTO || error == -EINTR)
                p->until_ms = 0;
        if (error < 0) {
                const struct cli_problem why =
                        cli_asking_problem(p->cli->run_dir, timeout_ms, error);
                p->exit = why.exit;
                p->reason = why.text;
                return NULL;
        }
        if (result.status != CTL_OK) {
                patience_note(p, (int)result.status, result.message);
                return NULL;
        }
        json_t *answer = json_loadb(result.body, result.len, 0, NULL);
        patience_note(p, answer ? 0 : CTL_FAILED,
                      answer ? "" : "the daemon's reply is not valid JSON");
        return answer;
}

void patience_note(struct patience *p, int exit, const char *reason) {
        g_free(p->reason);
        p->reason = g_strdup(reason);
        p->exit = exit;
}

bool patience_pause(struct patience *p) {
        const uint64_t pause_ms = MIN_OF(left_ms(p), (uint64_t)POLL_MS);

        if (!p->reason) /* interrupted */
                p->reason = g_strdup("interrupted");
        (void)usleep((useconds_t)(pause_ms * 1000));
        return pause_ms > 0;
}
