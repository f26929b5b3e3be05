/* group_watch.c: see net/group_watch.h. */
#include "net/group_watch.h"

#include "base/hold.h"
#include "base/io.h"
#include "base/thread.h"
#include "base/waker.h"
#include "corosync_link.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PERIOD_MS   250
#define PATIENCE_MS 1000

struct group_watch {
        struct cpg_name group;
        int wake, stop, tried, ended; /* wakers */
        pthread_t thread;
        pthread_mutex_t lock; /* guards the next two */
        struct node_ids nodes;
        bool known;
        /* The thread's own: */
        cpg_handle_t cpg;
        bool connected;
};

static void set_connected(struct group_watch *w, bool wanted) {
        if (w->connected == wanted)
                return;
        (void)pthread_mutex_lock(&link_handles_lock);
        if (!wanted)
                (void)cpg_finalize(w->cpg); /* fails if the connection is gone already */
        w->connected = wanted && cpg_initialize(&w->cpg, &(cpg_callbacks_t){0}) == CS_OK;
        (void)pthread_mutex_unlock(&link_handles_lock);
}

static void ask(struct group_watch *w) {
        struct cpg_address members[CPG_MEMBERS_MAX];
        int n = CPG_MEMBERS_MAX;
        struct node_ids nodes = {0};
        cs_error_t code = cpg_membership_get(w->cpg, &w->group, members, &n);

        if (code != CS_OK) {
                set_connected(w, code == CS_ERR_TRY_AGAIN);
                return;
        }
        for (int i = 0; i < n; i++)
                nodes.id[nodes.n++] = members[i].nodeid;
        HOLD(&w->lock);
        if (!w->known || memcmp(&w->nodes, &nodes, sizeof(nodes)) != 0)
                waker_wake(w->wake);
        w->nodes = nodes;
        w->known = true;
}

static void *watch(void *arg) {
        struct group_watch *w = arg;

        do {
                set_connected(w, true);
                if (w->connected)
                        ask(w);
                waker_wake(w->tried);
        } while (!io_is_readable(w->stop, PERIOD_MS));
        set_connected(w, false);
        waker_wake(w->ended);
        return NULL;
}

static void release(struct group_watch *w) {
        const int wakers[] = {w->wake, w->stop, w->tried, w->ended};

        for (size_t i = 0; i < ARRAY_LEN(wakers); i++)
                if (wakers[i] >= 0)
                        (void)close(wakers[i]);
        (void)pthread_mutex_destroy(&w->lock);
        free(w);
}

errint_t group_watch_start(const char *name, size_t len, int wake, struct group_watch **ret) {
        struct group_watch *w = NEW(struct group_watch);

        PRE(len <= sizeof(w->group.value));
        memcpy(w->group.value, name, len);
        w->group.length = (uint32_t)len;
        (void)pthread_mutex_init(&w->lock, NULL);
        w->stop = w->tried = w->ended = -1;
        w->wake = fcntl(wake, F_DUPFD_CLOEXEC, 0); /* the thread may outlive the caller's */
        errint_t r = w->wake < 0 ? -errno : waker_open(&w->stop);
        if (r == 0)
                r = waker_open(&w->tried);
        if (r == 0)
                r = waker_open(&w->ended);
        if (r == 0)
                r = thread_start("group-watch", watch, w, &w->thread);
        if (r < 0) {
                release(w);
                return r;
        }
        (void)io_is_readable(w->tried, PATIENCE_MS); /* else the answer is unknown for longer */
        *ret = w;
        return 0;
}

bool group_watch_nodes(struct group_watch *w, struct node_ids *ret) {
        HOLD(&w->lock);
        *ret = w->nodes;
        return w->known;
}

void group_watch_stop(struct group_watch *w) {
        if (!w)
                return;
        waker_wake(w->stop);
        if (!io_is_readable(w->ended, PATIENCE_MS)) {
                (void)pthread_detach(w->thread); /* it keeps w until the process ends */
                return;
        }
        (void)pthread_join(w->thread, NULL);
        release(w);
}
