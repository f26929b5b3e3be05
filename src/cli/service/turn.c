/* turn.c: see turn.h. */
#include "turn.h"

#include "base/env.h"

#include <glib.h>
#include <inttypes.h>

void turn_release(struct turn *t) {
        cleanup_fdp_(&t->fd);
        t->fd = -1;
}

/* Returns the daemon's answer; CTL_FAILED if there is none. */
static enum ctl_status ask(struct turn *t, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        const uint64_t sent = env_now_ms();

        if (t->fd < 0 || ctl_ask(t->fd, n, words, &r) < 0)
                return CTL_FAILED;
        if (r.status == CTL_OK)
                t->renewed_ms = sent;
        return r.status;
}

bool turn_take(struct turn *t, const struct cli *cli, const char *service, uint64_t ttl_ms) {
        g_autofree char *name = g_strconcat("coterie.service.", service, NULL);
        g_autofree char *ttl = g_strdup_printf("%" PRIu64, ttl_ms);

        t->ttl_ms = ttl_ms;
        if (ctl_connect(cli->run_dir, cli->timeout_ms, &t->fd) == 0 &&
            ask(t, 4, (const char *const[]){"lease", name, ttl, "1000"}) == CTL_OK)
                return true;
        turn_release(t);
        return false;
}

static enum ctl_status renew(struct turn *t) {
        const enum ctl_status status = ask(t, 1, (const char *const[]){"keep"});

        if (status == CTL_FAILED || env_now_ms() - t->renewed_ms >= t->ttl_ms)
                turn_release(t);
        return status;
}

bool turn_keep(struct turn *t) {
        if (t->fd >= 0 && env_now_ms() - t->renewed_ms >= t->ttl_ms / 3)
                (void)renew(t); /* without a quorum, the lease lasts until it expires */
        return t->fd >= 0;
}

bool turn_confirm(struct turn *t) {
        return renew(t) == CTL_OK && t->fd >= 0;
}

bool turn_is_lost(struct turn *t) {
        (void)renew(t); /* a missing quorum alone does not end it */
        return t->fd < 0;
}
