/* client.c: asking the daemon. */
#include "ctl/client.h"

#include "base/attachment.h"
#include "base/env.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

bool (*ctl_gives_up)(void);

static bool waits_on(void) {
        return errno == EINTR && !(ctl_gives_up && ctl_gives_up());
}

errint_t ctl_connect(const char *run_dir, uint64_t timeout_ms, int *ret_fd) {
        struct timeval limit = {.tv_sec = (time_t)(timeout_ms / 1000u), .tv_usec = (suseconds_t)(timeout_ms % 1000u) * 1000};
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int n = snprintf(address.sun_path, sizeof(address.sun_path), "%s/" CTL_SOCKET, run_dir);

        if (n < 0 || (size_t)n >= sizeof(address.sun_path))
                return -ENAMETOOLONG;
        cleanup_fd int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) < 0 ||
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) < 0)
                return -errno;
        /* The kernel picks a name. By it, the next daemon tells whether a lease's holder has closed its end. */
        (void)bind(fd, (struct sockaddr *)&address, sizeof(address.sun_family));
        while (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
                if (!waits_on()) /* EAGAIN: its backlog is full, and it takes nobody out of it */
                        return errno == EAGAIN ? -ETIMEDOUT : -errno;
        *ret_fd = steal_fd(&fd);
        return 0;
}

void ctl_result_done(struct ctl_result *r) {
        free(r->message);
        free(r->body);
        *r = (struct ctl_result){0};
}

static errint_t send_all(int fd, const uint8_t *p, size_t n, int attached) {
        while (n > 0) {
                ssize_t sent = attachment_send(fd, p, n, attached);
                if (sent < 0 && waits_on())
                        continue;
                if (sent < 0)
                        return errno == EPIPE ? -ECONNRESET : errno == EAGAIN ? -ETIMEDOUT : -errno;
                attached = -1;
                p += sent;
                n -= (size_t)sent;
        }
        return 0;
}

static errint_t receive_all(int fd, uint8_t *p, size_t n) {
        while (n > 0) {
                ssize_t got = recv(fd, p, n, 0);
                if (got < 0 && waits_on())
                        continue;
                if (got <= 0)
                        return got == 0 ? -ECONNRESET : errno == EAGAIN ? -ETIMEDOUT : -errno;
                p += got;
                n -= (size_t)got;
        }
        return 0;
}

static char *copy_text(const void *p, size_t n) {
        char *s = xmalloc(n + 1);
        if (n > 0)
                memcpy(s, p, n);
        s[n] = '\0';
        return s;
}

static errint_t receive_answer(int fd, uint8_t **ret_memory, struct ctl_answer *ret) {
        uint8_t header[CTL_HEADER];
        cleanup_free uint8_t *body = NULL;
        size_t n;
        errint_t error = receive_all(fd, header, sizeof(header));

        if (error < 0 || (error = ctl_frame_length(header, CTL_REPLY_MAX, &n)) < 0)
                return error;
        if (!(body = try_malloc(n)))
                return -ENOMEM;
        if ((error = receive_all(fd, body, n)) < 0 || (error = ctl_answer_decode(body, n, ret)) < 0)
                return error;
        *ret_memory = steal_pointer(&body);
        return 0;
}

static errint_t next_reply(int fd, uint64_t patient_until_ms, struct ctl_result *ret) {
        for (;;) {
                cleanup_free uint8_t *memory = NULL;
                struct ctl_answer a;
                errint_t error = receive_answer(fd, &memory, &a);

                if (error < 0)
                        return error;
                if (a.type == CTL_WAIT && env_now_ms() >= patient_until_ms)
                        (void)shutdown(fd, SHUT_WR); /* else the next receive fails */
                if (a.type == CTL_WAIT)
                        continue;
                *ret = (struct ctl_result){
                        .status = a.status, .message = copy_text(a.message, a.message_len), .body = copy_text(a.body, a.len), .len = a.len};
                return 0;
        }
}

errint_t ctl_next(int fd, struct ctl_result *ret) {
        return next_reply(fd, UINT64_MAX, ret);
}

errint_t ctl_next_within(int fd, uint64_t patience_ms, struct ctl_result *ret) {
        return next_reply(fd, env_now_ms() + patience_ms, ret);
}

errint_t ctl_send_attached(int fd, size_t n, const char *const *words, int attached) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, CTL_REQUEST_MAX + CTL_HEADER);
        errint_t error = ctl_request_encode(&e, n, words);
        return error < 0 ? error : send_all(fd, e.data, e.len, attached);
}

errint_t ctl_send(int fd, size_t n, const char *const *words) {
        return ctl_send_attached(fd, n, words, -1);
}

errint_t ctl_send_data(int fd, size_t n, const char *const *words, const void *data, size_t len) {
        uint8_t header[CTL_HEADER];

        if (len > CTL_DATA_MAX)
                return -E2BIG;
        le_put(header, len, sizeof(header));
        errint_t error = ctl_send(fd, n, words);
        if (error == 0)
                error = send_all(fd, header, sizeof(header), -1) ?: send_all(fd, data, len, -1);
        return error == -ECONNRESET ? 0 : error; /* a daemon that refuses the request says why */
}

errint_t ctl_ask(int fd, size_t n, const char *const *words, struct ctl_result *ret) {
        errint_t error = ctl_send(fd, n, words);
        return error < 0 ? error : ctl_next(fd, ret);
}
