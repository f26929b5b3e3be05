/* group.h: a client's membership in one corosync process group. It has the definitions too, so only
 * one file of a program includes it. */
#pragma once

#include <corosync/cpg.h>
#include <string.h>
#include <unistd.h>

static cpg_handle_t cpg;
static size_t members; /* as of the last dispatch */

static void group_on_confchg(cpg_handle_t handle, const struct cpg_name *group,
                             const struct cpg_address *now, size_t n_now,
                             const struct cpg_address *left, size_t n_left,
                             const struct cpg_address *joined, size_t n_joined) {
        (void)handle, (void)group, (void)now, (void)left, (void)n_left, (void)joined,
                (void)n_joined;
        members = n_now;
}

static bool group_join(const char *group, cpg_deliver_fn_t on_deliver) {
        cpg_callbacks_t callbacks = {.cpg_deliver_fn = on_deliver,
                                     .cpg_confchg_fn = group_on_confchg};
        struct cpg_name name = {.length = (uint32_t)strnlen(group, sizeof(name.value))};
        cs_error_t code;

        memcpy(name.value, group, name.length);
        if (cpg_initialize(&cpg, &callbacks) != CS_OK)
                return false;
        while ((code = cpg_join(cpg, &name)) == CS_ERR_TRY_AGAIN)
                (void)usleep(10000); /* a ring is forming */
        return code == CS_OK;
}

static bool group_send(void *data, size_t len) {
        const struct iovec iov = {.iov_base = data, .iov_len = len};
        cs_error_t code;

        while ((code = cpg_mcast_joined(cpg, CPG_TYPE_AGREED, &iov, 1)) == CS_ERR_TRY_AGAIN)
                (void)usleep(200); /* corosync does not say when it takes messages again */
        return code == CS_OK;
}
