/* placeholder.c: see net/placeholder.h. */
#include "net/placeholder.h"

#include "base/io.h"
#include "base/thread.h"
#include "base/waker.h"

#include <corosync/cpg.h>
#include <poll.h>
#include <sched.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#define JOIN_MS  2000
#define RETRY_MS 2 /* after TRY_AGAIN */

struct placeholder {
        struct cpg_name group;
        int network;
        int joined, left; /* wakers */
        struct thread_loop loop;
        /* The thread's own: */
        cpg_handle_t cpg;
        unsigned node;
        bool member, replaced;
};

static _Atomic uint32_t expected_pid;

void placeholder_expect(pid_t pid) {
        atomic_store(&expected_pid, (uint32_t)pid);
}

bool placeholder_is_expected(uint32_t pid) {
        return pid != 0 && pid == atomic_load(&expected_pid);
}

static void on_confchg(cpg_handle_t handle, const struct cpg_name *group,
                       const struct cpg_address *members, size_t n_members,
                       const struct cpg_address *left, size_t n_left,
                       const struct cpg_address *joined, size_t n_joined) {
        void *context = NULL;

        (void)group, (void)members, (void)n_members, (void)left, (void)n_left;
        if (cpg_context_get(handle, &context) != CS_OK)
                return;
        struct placeholder *p = context;
        for (size_t i = 0; i < n_joined; i++) {
                if (joined[i].nodeid != p->node)
                        continue;
                if (joined[i].pid == (uint32_t)getpid()) {
                        p->member = true;
                        waker_wake(p->joined);
                } else if (p->member) {
                        p->replaced = true;
                }
        }
}

static void stay_in_group(struct placeholder *p) {
        struct pollfd fds[2] = {{.events = POLLIN}, {.fd = p->loop.wake, .events = POLLIN}};
        cs_error_t r = CS_ERR_TRY_AGAIN;

        if (cpg_local_get(p->cpg, &p->node) != CS_OK || cpg_fd_get(p->cpg, &fds[0].fd) != CS_OK)
                return;
        do
                r = cpg_join(p->cpg, &p->group);
        while (r == CS_ERR_TRY_AGAIN && !io_is_readable(p->loop.wake, RETRY_MS));
        while ((r == CS_OK || r == CS_ERR_TRY_AGAIN) && !p->replaced &&
               !io_is_readable(p->loop.wake, 0)) {
                (void)poll(fds, ARRAY_LEN(fds), -1); /* either way, look at both */
                r = cpg_dispatch(p->cpg, CS_DISPATCH_ALL);
        }
}

static void *placeholder_main(void *arg) {
        struct placeholder *p = arg;
        cpg_model_v1_data_t callbacks = {.model = CPG_MODEL_V1, .cpg_confchg_fn = on_confchg};

        if ((p->network < 0 || setns(p->network, CLONE_NEWNET) == 0) &&
            cpg_model_initialize(&p->cpg, CPG_MODEL_V1, (cpg_model_data_t *)&callbacks, p) ==
                    CS_OK) {
                stay_in_group(p);
                (void)cpg_finalize(p->cpg); /* leaves; fails only if corosync is gone */
        }
        waker_wake(p->left);
        return NULL;
}

errint_t placeholder_start(const char *group, int network, struct placeholder **ret) {
        struct placeholder *p = NEW(struct placeholder);

        *p = (struct placeholder){.network = network, .joined = -1, .left = -1, .loop.wake = -1};
        p->group.length = (uint32_t)MIN_OF(strlen(group), sizeof(p->group.value));
        memcpy(p->group.value, group, p->group.length);
        errint_t r = waker_open(&p->joined);
        if (r == 0)
                r = waker_open(&p->left);
        if (r == 0)
                r = waker_open(&p->loop.wake);
        if (r == 0)
                r = thread_loop_start(&p->loop, "placeholder", placeholder_main, p);
        struct pollfd fds[2] = {{.fd = p->joined, .events = POLLIN},
                                {.fd = p->left, .events = POLLIN}};
        if (r < 0 || poll(fds, ARRAY_LEN(fds), JOIN_MS) <= 0 || fds[1].revents) {
                placeholder_stop(p);
                return r ?: -ENOTCONN;
        }
        *ret = p;
        return 0;
}

void placeholder_stop(struct placeholder *p) {
        if (!p)
                return;
        thread_loop_pause(&p->loop);
        cleanup_fdp_(&p->joined);
        cleanup_fdp_(&p->left);
        cleanup_fdp_(&p->loop.wake);
        free(p);
}
