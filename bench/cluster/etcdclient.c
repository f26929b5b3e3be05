/* etcdclient: etcd's native gRPC calls, repeated on one connection to 127.0.0.1:2379.
 *
 *   etcdclient SECONDS put SIZE KEY     store SIZE bytes
 *   etcdclient SECONDS get SIZE KEY     read them; linearizable, which is etcd's default
 *   etcdclient SECONDS local SIZE KEY   read them from this member alone (serializable)
 *
 * timed.h describes the output. */
#include "timed.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PORT        2379
#define VALUE_MAX   8192u /* a request fits in one HTTP/2 frame */
#define KEY_MAX     127u
#define GRPC_PREFIX 5u /* compressed u8, length u32 big-endian */

/* Protobuf tags of PutRequest and RangeRequest. */
enum { TAG_KEY = 1 << 3 | 2, TAG_VALUE = 2 << 3 | 2, TAG_SERIALIZABLE = 7 << 3 };

static nghttp2_session *session;
static int connection;
static size_t size;
static struct {
        const char *method;
        uint8_t body[VALUE_MAX + KEY_MAX + 16];
        size_t len, received;
        bool closed, ok;
} call;

static void append_field(uint8_t tag, const void *data, size_t len) {
        call.body[call.len++] = tag;
        size_t rest = len;
        for (; rest >= 0x80; rest >>= 7)
                call.body[call.len++] = (uint8_t)(rest | 0x80);
        call.body[call.len++] = (uint8_t)rest;
        memcpy(call.body + call.len, data, len);
        call.len += len;
}

static void encode(const char *operation, const char *key) {
        static const uint8_t value[VALUE_MAX];
        bool put = strcmp(operation, "put") == 0;

        call.method = put ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
        call.len = GRPC_PREFIX;
        append_field(TAG_KEY, key, strlen(key));
        if (put) {
                append_field(TAG_VALUE, value, size);
        } else if (strcmp(operation, "local") == 0) {
                call.body[call.len++] = TAG_SERIALIZABLE;
                call.body[call.len++] = 1;
        }
        uint32_t len = htonl((uint32_t)(call.len - GRPC_PREFIX));
        memcpy(call.body + 1, &len, sizeof len);
}

static ssize_t give_body(nghttp2_session *s, int32_t stream, uint8_t *buffer, size_t room,
                         uint32_t *flags, nghttp2_data_source *source, void *ctx) {
        (void)s, (void)stream, (void)source, (void)ctx;
        if (room < call.len)
                return NGHTTP2_ERR_PAUSE; /* until the server opens its window */
        memcpy(buffer, call.body, call.len);
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        return (ssize_t)call.len;
}

static int on_header(nghttp2_session *s, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *ctx) {
        (void)s, (void)frame, (void)name_len, (void)value_len, (void)flags, (void)ctx;
        if (strcmp((const char *)name, "grpc-status") == 0)
                call.ok = strcmp((const char *)value, "0") == 0;
        return 0;
}

static int on_data(nghttp2_session *s, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t len, void *ctx) {
        (void)s, (void)flags, (void)stream, (void)data, (void)ctx;
        call.received += len;
        return 0;
}

static int on_close(nghttp2_session *s, int32_t stream, uint32_t error, void *ctx) {
        (void)s, (void)stream, (void)error, (void)ctx;
        call.closed = true;
        return 0;
}

/* Sends the pending frames with one write, as etcd's own client does, and takes what comes back. */
static bool exchange(void) {
        static uint8_t buffer[65536];
        const uint8_t *frame;
        size_t len = 0;
        ssize_t n;

        while ((n = nghttp2_session_mem_send(session, &frame)) > 0) {
                if ((size_t)n > sizeof buffer - len)
                        return false;
                memcpy(buffer + len, frame, (size_t)n);
                len += (size_t)n;
        }
        if (n < 0 || (len > 0 && write(connection, buffer, len) != (ssize_t)len))
                return false;
        n = read(connection, buffer, sizeof buffer);
        return n > 0 && nghttp2_session_mem_recv(session, buffer, (size_t)n) == n;
}

static nghttp2_nv header(const char *name, const char *value) {
        return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), 0};
}

static bool step_call(void) {
        const nghttp2_nv headers[] = {header(":method", "POST"),
                                      header(":scheme", "http"),
                                      header(":path", call.method),
                                      header(":authority", "localhost"),
                                      header("content-type", "application/grpc"),
                                      header("te", "trailers")};
        const nghttp2_data_provider body = {.read_callback = give_body};

        call.closed = call.ok = false;
        call.received = 0;
        errno = EPROTO;
        if (nghttp2_submit_request(session, NULL, headers, sizeof headers / sizeof *headers, &body,
                                   NULL) < 0)
                return false;
        while (!call.closed)
                if (!exchange())
                        return false;
        return call.ok;
}

static bool step_get(void) {
        return step_call() && call.received > size;
}

static void prepare_put(void) {
        timed_fill(call.body + call.len - size, size);
}

static bool connect_to_etcd(void) {
        struct sockaddr_in address = {.sin_family = AF_INET,
                                      .sin_port = htons(PORT),
                                      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        nghttp2_session_callbacks *callbacks;

        connection = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (connection < 0 ||
            setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) < 0 ||
            connect(connection, (struct sockaddr *)&address, sizeof address) < 0 ||
            nghttp2_session_callbacks_new(&callbacks) != 0)
                return false;
        nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
        int error = nghttp2_session_client_new(&session, callbacks, NULL);
        nghttp2_session_callbacks_del(callbacks);
        return error == 0 && nghttp2_submit_settings(session, 0, NULL, 0) == 0;
}

int main(int argc, char **argv) {
        bool put = argc == 5 && strcmp(argv[2], "put") == 0;
        bool get = argc == 5 && (strcmp(argv[2], "get") == 0 || strcmp(argv[2], "local") == 0);

        if ((!put && !get) || timed_number(argv[3]) > VALUE_MAX || strlen(argv[4]) > KEY_MAX) {
                (void)fputs("usage: etcdclient SECONDS put|get|local SIZE KEY\n"
                            "SIZE is at most 8192, and KEY has at most 127 bytes.\n",
                            stderr);
                return 2;
        }
        size = (size_t)timed_number(argv[3]);
        encode(argv[2], argv[4]);
        if (!connect_to_etcd()) {
                perror("etcdclient: cannot connect to 127.0.0.1:2379");
                return 1;
        }
        struct timed_load load = {put ? prepare_put : NULL, put ? step_call : step_get};
        return timed_run(&load, timed_number(argv[1]));
}
