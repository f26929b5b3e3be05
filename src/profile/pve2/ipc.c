/* ipc.c: see ipc.h. */
#include "ipc.h"

#include "admission.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/waker.h"

#include <poll.h>
#include <qb/qbipcs.h>
#include <qb/qbloop.h>
#include <stdio.h>
#include <unistd.h>

static struct {
        struct service *service;
        qb_loop_t *loop;
        qb_ipcs_service_t *server;
        qb_ipcs_connection_t *admitted; /* libqb is about to watch its socket */
        struct thread_loop thread;
        struct enc request, reply; /* the thread's; they keep their memory */
        uint64_t reported;         /* the thread's; a bit for each unknown request */
} ipc = {.thread.wake = -1};

/* The context of root's connections; that of the others is NULL. */
static char root_mark;

static int32_t on_accept(qb_ipcs_connection_t *c, uid_t uid, gid_t gid) {
        if (uid == 0 && gid == 0)
                qb_ipcs_context_set(c, &root_mark);
        else if (gid != SITE_GROUP)
                return -EPERM;
        else if (!admission_has_room())
                return -EMFILE;
        ipc.admitted = c;
        return 0;
}

/* Proxmox VE counts its requests from 1. Ids far beyond those share a bit, so that no client can
 * flood the logs. */
static void report_unknown(int32_t id) {
        const uint64_t bit = UINT64_C(1) << MIN_OF((uint32_t)id, 63u);
        char text[200];

        if (ipc.reported & bit)
                return;
        ipc.reported |= bit;
        (void)snprintf(text, sizeof(text),
                       "the pmxcfs profile has refused the unknown request %d; Proxmox VE may be "
                       "newer than Coterie %s, so upgrade Coterie",
                       id, COTERIE_VERSION);
        log_warning("%s", text);
        service_warn(ipc.service, text);
}

static errint_t answer(qb_ipcs_connection_t *c, int32_t id, const uint8_t *message, size_t size) {
        size_t room = (size_t)qb_ipcs_connection_get_buffer_size(c);
        size_t header = sizeof(struct qb_ipc_request_header);
        struct qb_ipcs_connection_stats stats;

        /* libqb passes on the size that the client claims. Up to `room`, that stays within the
         * client's own ring, which it can still write to: hence the copy. */
        if (size < header || size > room)
                return -EINVAL;
        enc_raw(&ipc.request, message + header, size - header);
        if (ipc.request.err)
                return -EINVAL;
        (void)qb_ipcs_connection_stats_get(c, &stats, false); /* fails only for NULL */
        struct service_client client = {.is_root = qb_ipcs_context_get(c) == &root_mark,
                                        .pid = (uint32_t)stats.client_pid};
        errint_t r = service_answer(ipc.service, client, id,
                                    ipc.request.len ? ipc.request.data : message, ipc.request.len,
                                    &ipc.reply);
        if (r == -ECHRNG)
                report_unknown(id);
        /* A reply that cannot be sent would leave the client waiting for ever. */
        return r == 0 && sizeof(struct qb_ipc_response_header) + ipc.reply.len > room ? -ENOBUFS
                                                                                      : r;
}

static int32_t on_message(qb_ipcs_connection_t *c, void *message, size_t size) {
        struct qb_ipc_request_header request;
        struct qb_ipc_response_header header;

        memset(&header, 0, sizeof(header)); /* with its padding */
        enc_reset(&ipc.request);
        enc_reset(&ipc.reply);
        memcpy(&request, message, sizeof(request)); /* in the ring it is not aligned */
        header.id = request.id;
        header.error = answer(c, header.id, message, size);
        struct iovec iov[] = {{&header, sizeof(header)},
                              {ipc.reply.data, header.error < 0 ? 0 : ipc.reply.len}};
        header.size = (int32_t)(iov[0].iov_len + iov[1].iov_len);
        ssize_t sent = qb_ipcs_response_sendv(c, iov, iov[1].iov_len > 0 ? 2 : 1);
        if (sent < 0) /* the client does not read its replies */
                log_debug("a reply to a client of pve2 was dropped: %s", strerror((int)-sent));
        return 0;
}

static int32_t on_closed(qb_ipcs_connection_t *c) {
        (void)c;
        return 0;
}

static int32_t job_add(enum qb_loop_priority p, void *data, qb_loop_job_dispatch_fn fn) {
        return qb_loop_job_add(ipc.loop, p, data, fn);
}

static int32_t dispatch_add(enum qb_loop_priority p, int32_t fd, int32_t events, void *data,
                            qb_ipcs_dispatch_fn_t fn) {
        int32_t r = qb_loop_poll_add(ipc.loop, p, fd, events, data, fn);

        if (r == 0 && ipc.server) /* before that, it is the waker or the listening socket */
                admission_add(fd, data == steal_pointer(&ipc.admitted));
        return r;
}

static int32_t dispatch_mod(enum qb_loop_priority p, int32_t fd, int32_t events, void *data,
                            qb_ipcs_dispatch_fn_t fn) {
        return qb_loop_poll_mod(ipc.loop, p, fd, events, data, fn);
}

static int32_t dispatch_del(int32_t fd) {
        admission_remove(fd);
        return qb_loop_poll_del(ipc.loop, fd);
}

static int32_t on_stop(int32_t fd, int32_t events, void *data) {
        (void)fd, (void)events, (void)data;
        qb_loop_stop(ipc.loop);
        return 0;
}

static void *serve(void *arg) {
        (void)arg;
        qb_loop_run(ipc.loop);
        return NULL;
}

static errint_t listen_for_clients(void) {
        struct qb_ipcs_service_handlers service = {.connection_accept = on_accept,
                                                   .msg_process = on_message,
                                                   .connection_closed = on_closed};
        struct qb_ipcs_poll_handlers poll = {.job_add = job_add,
                                             .dispatch_add = dispatch_add,
                                             .dispatch_mod = dispatch_mod,
                                             .dispatch_del = dispatch_del};
        qb_ipcs_service_t *server = qb_ipcs_create(SITE_SERVICE, 0, QB_IPC_SHM, &service);

        if (!server)
                return -ENOMEM;
        qb_ipcs_poll_handlers_set(server, &poll);
        errint_t r = qb_ipcs_run(server); /* frees it after an error */
        if (r == 0)
                ipc.server = server;
        return r;
}

errint_t ipc_start(struct service *service) {
        PRE(!ipc.loop);
        ipc.service = service;
        enc_init(&ipc.request, LIMIT_FILE_SIZE_MAX);
        enc_init(&ipc.reply, LIMIT_FILE_SIZE_MAX);
        ipc.loop = qb_loop_create();
        errint_t r = ipc.loop ? waker_open(&ipc.thread.wake) : -ENOMEM;
        if (r == 0)
                r = dispatch_add(QB_LOOP_HIGH, ipc.thread.wake, POLLIN, NULL, on_stop);
        if (r == 0)
                r = listen_for_clients();
        if (r != 0)
                return r;
        return thread_loop_start(&ipc.thread, SITE_SERVICE, serve, NULL);
}

void ipc_stop(void) {
        thread_loop_pause(&ipc.thread);
        if (ipc.server)
                qb_ipcs_destroy(steal_pointer(&ipc.server));
        if (ipc.loop)
                qb_loop_destroy(ipc.loop);
        ipc.loop = NULL;
        (void)close(steal_fd(&ipc.thread.wake)); /* -1 if it was never opened */
        enc_done(&ipc.request);
        enc_done(&ipc.reply);
}
