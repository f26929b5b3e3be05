/* ipc.c: see ipc.h. */
#include "ipc.h"

#include "admission.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/waker.h"
#include "pieces.h"

#include <poll.h>
#include <qb/qbipcs.h>
#include <qb/qbloop.h>
#include <stdio.h>
#include <unistd.h>

constexpr size_t POOL_BYTES_MAX = 128 * MIB;

static struct {
        struct service *service;
        qb_loop_t *loop;
        qb_ipcs_service_t *server;
        qb_ipcs_connection_t *admitted; /* libqb is about to watch its socket */
        struct thread_loop thread;
        struct enc request, reply; /* the thread's; they keep their memory */
        uint64_t reported;         /* the thread's; a bit for each unknown request */
        /* The thread's; apart, so that www-data cannot displace root's replies. */
        struct pieces_pool root_pool, group_pool;
} ipc = {.thread.wake = -1,
         .root_pool.bytes_max = POOL_BYTES_MAX,
         .group_pool.bytes_max = POOL_BYTES_MAX};

/* The context of a connection. */
struct ipc_client {
        bool is_root;
        struct pieces pieces;
};

static int32_t on_accept(qb_ipcs_connection_t *c, uid_t uid, gid_t gid) {
        const bool is_root = uid == 0 && gid == 0;

        if (!is_root && gid != SITE_GROUP)
                return -EPERM;
        if (!is_root && !admission_has_room())
                return -EMFILE;
        struct ipc_client *client = NEW(struct ipc_client);
        client->is_root = is_root;
        client->pieces.pool = is_root ? &ipc.root_pool : &ipc.group_pool;
        qb_ipcs_context_set(c, client);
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

static size_t room_of(qb_ipcs_connection_t *c) {
        return (size_t)qb_ipcs_connection_get_buffer_size(c);
}

/* libqb passes on the size that the client claims. Up to its buffer's size, that stays within the
 * client's own ring, which it can still write to: hence the copy. */
static errint_t copy_body(qb_ipcs_connection_t *c, const uint8_t *message, size_t size) {
        const size_t header = sizeof(struct qb_ipc_request_header);

        enc_reset(&ipc.request);
        if (size < header || size > room_of(c))
                return -EINVAL;
        enc_raw(&ipc.request, message + header, size - header);
        return ipc.request.err ? -EINVAL : 0;
}

static const void *body(void) {
        return ipc.request.len > 0 ? (const void *)ipc.request.data : "";
}

/* Leaves the whole reply in ipc.reply. */
static errint_t answer(qb_ipcs_connection_t *c, int32_t id) {
        struct ipc_client *client = qb_ipcs_context_get(c);
        struct qb_ipcs_connection_stats stats;

        pieces_drop(&client->pieces);
        enc_reset(&ipc.reply);
        (void)qb_ipcs_connection_stats_get(c, &stats, false); /* fails only for NULL */
        const struct service_client who = {client->is_root, (uint32_t)stats.client_pid};
        const errint_t r =
                service_answer(ipc.service, who, id, body(), ipc.request.len, &ipc.reply);
        if (r == -ECHRNG)
                report_unknown(id);
        return r;
}

/* A reply that cannot be sent would leave the client waiting for ever. */
static errint_t answer_whole(qb_ipcs_connection_t *c, int32_t id, struct reply_piece *ret) {
        const errint_t r = answer(c, id);

        if (r < 0)
                return r;
        if (sizeof(struct qb_ipc_response_header) + ipc.reply.len > room_of(c))
                return -EMSGSIZE;
        *ret = (struct reply_piece){.data = ipc.reply.data, .len = ipc.reply.len};
        return 0;
}

static errint_t answer_piece(qb_ipcs_connection_t *c, int32_t id, struct reply_piece *ret) {
        const size_t headers = sizeof(struct qb_ipc_response_header) + sizeof(struct piece_header);
        struct ipc_client *client = qb_ipcs_context_get(c);

        if (room_of(c) <= headers)
                return -EMSGSIZE;
        if (id == PIECES_NEXT)
                return pieces_next(&client->pieces, body(), ipc.request.len, room_of(c) - headers,
                                   ret);
        const errint_t r = answer(c, id);
        if (r < 0)
                return r;
        *ret = pieces_begin(&client->pieces, &ipc.reply, room_of(c) - headers);
        return 0;
}

static void send_reply(qb_ipcs_connection_t *c, int32_t id, errint_t error, bool in_pieces,
                       const struct reply_piece *piece) {
        struct qb_ipc_response_header header;
        struct piece_header more;
        struct iovec iov[3] = {{&header, sizeof(header)}};
        size_t n = 1;

        memset(&header, 0, sizeof(header)); /* with their padding */
        memset(&more, 0, sizeof(more));
        header.id = id;
        header.error = error;
        more.flags = piece->flags;
        more.index = piece->index;
        if (in_pieces)
                iov[n++] = (struct iovec){&more, sizeof(more)};
        if (piece->len > 0)
                iov[n++] = (struct iovec){(void *)(uintptr_t)piece->data, piece->len};
        header.size = (int32_t)(iov[0].iov_len + iov[1].iov_len + iov[2].iov_len);
        const ssize_t sent = qb_ipcs_response_sendv(c, iov, n);
        if (sent < 0) /* the client does not read its replies */
                log_debug("a reply to a client of pve2 was dropped: %s", strerror((int)-sent));
}

static int32_t on_message(qb_ipcs_connection_t *c, void *message, size_t size) {
        struct ipc_client *client = qb_ipcs_context_get(c);
        struct qb_ipc_request_header request;
        struct reply_piece piece = {.flags = PIECE_LAST};

        memcpy(&request, message, sizeof(request)); /* in the ring it is not aligned */
        const bool in_pieces = request.id > 0 && (request.id & PIECES_BIT);
        const int32_t id = in_pieces ? request.id - PIECES_BIT : request.id;
        errint_t r = copy_body(c, message, size);
        if (r == 0 && in_pieces)
                r = answer_piece(c, id, &piece);
        else if (r == 0)
                r = answer_whole(c, id, &piece);
        send_reply(c, id, r, in_pieces, &piece);
        if (piece.flags != PIECE_MORE)
                pieces_drop(&client->pieces);
        return 0;
}

static int32_t on_closed(qb_ipcs_connection_t *c) {
        (void)c;
        return 0;
}

static void on_destroyed(qb_ipcs_connection_t *c) {
        cleanup_free struct ipc_client *client = qb_ipcs_context_get(c);

        if (client) /* else it was refused */
                pieces_drop(&client->pieces);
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
                                                   .connection_closed = on_closed,
                                                   .connection_destroyed = on_destroyed};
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
