/* turn.c: see turn.h. */
#include "turn.h"

#include "txn/submit.h"

#include <inttypes.h>

void turn_release(int *fd) {
        cleanup_fdp_(fd);
}

/* Returns the daemon's answer; CTL_FAILED if there is none. */
static enum ctl_status ask(int fd, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};

        return fd < 0 || ctl_ask(fd, n, words, &r) < 0 ? CTL_FAILED : r.status;
}

/* During a membership change, a renewal gets no answer. That must not end the lease. */
bool turn_take(int *fd, const struct view *v, uint64_t ttl_ms) {
        g_autofree char *name = g_strconcat(SERVICE_KEY, v->service, NULL);
        g_autofree char *ttl = g_strdup_printf("%" PRIu64, ttl_ms);
        const uint64_t timeout_ms = MAX_OF(v->cli->timeout_ms, view_patience_ms(v));

        if (ctl_connect(v->cli->run_dir, timeout_ms, fd) == 0 &&
            ask(*fd, 4, (const char *const[]){"lease", name, ttl, "1000"}) == CTL_OK)
                return true;
        turn_release(fd);
        return false;
}

enum renewal turn_renew(int fd) {
        const enum ctl_status status = ask(fd, 1, (const char *const[]){"keep"});

        if (status == CTL_OK)
                return RENEWAL_DONE;
        return status == CTL_FAILED ? RENEWAL_LOST : RENEWAL_UNCONFIRMED;
}

bool turn_reaches_cluster(const struct view *v) {
        size_t stayed = 0;

        if (cli_drop(submit_try_catch_up(v->cli)) != 0)
                return false;
        json_auto_t *members = view_ask_members(v);
        for (size_t i = 0; i < json_array_size(members); i++)
                stayed += view_node_name(v, cli_number(json_array_get(members, i), "node")) != NULL;
        return stayed * 2 > json_array_size(v->members);
}
