/* server.c: the control socket's thread. */
#include "access.h"
#include "base/attachment.h"

#include "base/disk_wait.h"
#include "base/env.h"
#include "base/hold.h"
#include "base/thread.h"
#include "base/waker.h"
#include "base/work_queue.h"

#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

struct client {
        int fd; /* -1: free slot */
        uint64_t id;
        struct ctl_peer peer;
        uint32_t group; /* of a reader, when it came */
        uint8_t header[CTL_HEADER];
        uint8_t *in; /* the body that is being read; NULL: the header is */
        size_t in_len, in_want;
        int attached; /* a descriptor that came with the request; -1: none */
        uint8_t *out;
        size_t out_len, out_at;
        bool busy;         /* a call is under way: nothing is read meanwhile */
        bool closing;      /* after the answer is written */
        uint64_t begun_ms; /* of an unfinished request or answer; 0: idle */
        uint64_t idle_ms;  /* since when, if it is */
        uint64_t told_ms;  /* of a busy one: when it heard of us last */
        bool polls;        /* its last command was one that readers may use */
        struct ctl_call *patient; /* root's call that is under way, until it becomes impatient */
        struct ctl_call *queued; /* of a reader: waits for its turn, its data, and the readers' thread */
};

struct ctl_call {
        struct ctl_call *next;
        struct ctl_server *server;
        uint64_t client;
        struct ctl_peer peer;
        struct ctl_request request;
        const struct ctl_command *command;
        uint64_t number; /* in the order of arrival */
        int attached;
        _Atomic bool impatient;
        bool needs_turn, has_turn; /* see ctl_command.delegates */
        uint8_t *data;
        size_t data_len;
        struct enc reply;
        void (*rest)(struct ctl_call *c, const void *state); /* see ctl_call_continue */
        void *state;                                         /* NULL unless that is due */
};

struct ctl_server {
        struct ctl_server_config config;
        char *path;
        int listener, wake;
        pthread_t thread;
        pthread_mutex_t lock;
        struct ctl_call *answered; /* protected by lock */
        bool stopping, ending;     /* protected by lock */
        bool quiet;                /* protected by lock: the thread has seen `stopping` and runs no command any more */
        bool paused, drained;      /* protected by lock */
        uint64_t paused_ms;        /* protected by lock: since when */
        pthread_cond_t changed;
        struct work_queue *readers; /* commands of the control group, so that none keeps root waiting */
        _Atomic uint64_t turns;
        _Atomic uint32_t group; /* CTL_NO_GROUP: none */
        /* The thread's own: */
        struct client clients[CTL_CLIENTS_MAX];
        uint64_t next_id;
        bool *turn_taken; /* by the index of the command */
};

/* --- calls */

size_t ctl_call_count(const struct ctl_call *c) {
        return c->request.n - 1;
}

const char *ctl_call_word(const struct ctl_call *c, size_t i) {
        PRE(i + 1 < c->request.n);
        return c->request.words[i + 1];
}

void *ctl_call_ctx(const struct ctl_call *c) {
        return c->server->config.ctx;
}

struct ctl_peer ctl_call_peer(const struct ctl_call *c) {
        return c->peer;
}

int ctl_call_attachment(const struct ctl_call *c) {
        return c->attached;
}

const uint8_t *ctl_call_data(const struct ctl_call *c, size_t *ret_len) {
        *ret_len = c->data_len;
        return c->data;
}

bool ctl_call_is_impatient(const struct ctl_call *c) {
        return atomic_load(&c->impatient);
}

void ctl_call_deny(struct ctl_call *c) {
        ctl_call_fail(c, CTL_FAILED, "permission denied: members of the control group cannot use this command (run as root)");
}

/* Gives the call back to the server's thread. */
static void call_return(struct ctl_call *c) {
        struct ctl_server *s = c->server;

        (void)pthread_mutex_lock(&s->lock);
        c->next = s->answered;
        s->answered = c;
        (void)pthread_mutex_unlock(&s->lock);
        waker_wake(s->wake);
}

void ctl_call_reply(struct ctl_call *c, enum ctl_status status, const char *message, const void *body, size_t len) {
        enc_init(&c->reply, CTL_REPLY_MAX + CTL_HEADER);
        if (ctl_reply_encode(&c->reply, status, message, body, len) < 0) {
                enc_reset(&c->reply);
                c->reply.err = 0;
                (void)ctl_reply_encode(&c->reply, CTL_FAILED, "the reply is too large", NULL, 0); /* this one fits */
        }
        call_return(c);
}

void ctl_call_continue(struct ctl_call *c, void (*rest)(struct ctl_call *c, const void *state),
                       const void *state, size_t len) {
        if (!c->peer.reader) {
                rest(c, state);
                return;
        }
        c->rest = rest;
        c->state = memcpy(xmalloc(len), state, len);
        call_return(c);
}

void ctl_call_fail(struct ctl_call *c, enum ctl_status status, const char *fmt, ...) {
        char message[CTL_MESSAGE_MAX];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(message, sizeof(message), fmt, ap);
        va_end(ap);
        ctl_call_reply(c, status, message, NULL, 0);
}

static bool *turn_of(const struct ctl_call *c) {
        return &c->server->turn_taken[c->command - c->server->config.commands];
}

static void call_free(struct ctl_call *c) {
        if (c->has_turn)
                *turn_of(c) = false;
        free(c->data);
        free(c->state);
        cleanup_fdp_(&c->attached);
        ctl_request_done(&c->request);
        enc_done(&c->reply);
        free(c);
}

/* --- clients */

static void client_lose_patience(struct client *c) {
        if (c->patient)
                atomic_store(&steal_pointer(&c->patient)->impatient, true);
}

static void client_close(struct client *c) {
        client_lose_patience(c);
        if (c->fd >= 0)
                cleanup_fdp_(&c->attached);
        cleanup_fdp_(&c->fd);
        if (c->queued)
                call_free(c->queued);
        free(c->in);
        free(c->out);
        *c = (struct client){.fd = -1};
}

static void client_answer(struct client *c, const struct enc *reply, bool closing) {
        c->out = xmalloc(reply->len);
        memcpy(c->out, reply->data, reply->len);
        c->out_len = reply->len;
        c->out_at = 0;
        c->busy = false;
        c->patient = nullptr;
        c->closing = closing;
        c->begun_ms = env_monotonic_ms(env_system());
}

static struct client *client_of(const struct ctl_call *call) {
        struct ctl_server *s = call->server;

        for (struct client *c = s->clients; c < s->clients + CTL_CLIENTS_MAX; c++)
                if (c->fd >= 0 && c->id == call->client)
                        return c;
        return nullptr;
}

int ctl_call_take(struct ctl_call *c) {
        struct client *client = client_of(c);

        POST(client != nullptr); /* it stays as long as its command runs on this thread */
        const int fd = steal_fd(&client->fd);
        client_close(client);
        call_free(c);
        return fd;
}

/* What is not a request ends the connection, after saying why. */
static void client_refuse(struct client *c, const char *why) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, CTL_MESSAGE_MAX + 64);
        (void)ctl_reply_encode(&e, CTL_FAILED, why, NULL, 0); /* fits */
        client_answer(c, &e, true);
}

/* A free slot, or that of the client which has been idle the longest: connections that are kept for nothing lock nobody out. */
static struct client *slot_for_newcomer(struct ctl_server *s) {
        struct client *idle = NULL;

        for (size_t i = 0; i < CTL_CLIENTS_MAX; i++) {
                struct client *c = &s->clients[i];
                if (c->fd < 0)
                        return c;
                if (!c->busy && c->begun_ms == 0 && (!idle || c->idle_ms < idle->idle_ms))
                        idle = c;
        }
        return idle;
}

/* Readers have few places, and take none of each other's that is not long idle. */
static struct client *slot_for_reader(struct ctl_server *s) {
        uint64_t now = env_monotonic_ms(env_system());
        struct client *idle = NULL;
        size_t n = 0;

        for (size_t i = 0; i < CTL_CLIENTS_MAX; i++) {
                struct client *c = &s->clients[i];
                if (c->fd < 0 || !c->peer.reader)
                        continue;
                n++;
                if (!c->busy && c->begun_ms == 0 && now >= c->idle_ms + CTL_CROWDED_MS && (!idle || c->idle_ms < idle->idle_ms))
                        idle = c;
        }
        return n < CTL_READERS_MAX ? slot_for_newcomer(s) : idle;
}

static void turn_away(int fd, bool reader) {
        const char *why = reader ? "too many members of the control group are connected; try again later"
                                 : "too many clients are connected to this daemon; try again later";
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, CTL_MESSAGE_MAX + 64);
        (void)ctl_reply_encode(&e, CTL_FAILED, why, NULL, 0); /* fits */
        (void)!send(fd, e.data, e.len, MSG_NOSIGNAL);         /* a fresh socket takes it whole */
}

/* False: the backlog is empty, or the newcomer may have taken the last place. */
static bool accept_one(struct ctl_server *s) {
        cleanup_fd int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        uint32_t group = atomic_load(&s->group);
        struct ctl_peer peer;

        if (fd < 0 || !access_peer(fd, group, &peer))
                return fd >= 0;
        struct client *c = peer.reader ? slot_for_reader(s) : slot_for_newcomer(s);
        if (!c) {
                turn_away(fd, peer.reader);
                return peer.reader;
        }
        client_close(c);
        *c = (struct client){.fd = steal_fd(&fd),
                             .id = ++s->next_id,
                             .peer = peer,
                             .group = group,
                             .attached = -1,
                             .in_want = CTL_HEADER,
                             .idle_ms = env_monotonic_ms(env_system())};
        return false;
}

/* Its patience ended before we came to read what it asked: it was told that nothing came of it. */
static bool client_has_left(const struct client *c) {
        struct pollfd p = {.fd = c->fd};
        return poll(&p, 1, 0) == 1 && p.revents & (POLLHUP | POLLERR);
}

static void run_request(struct ctl_server *s, struct client *c, struct ctl_request *request) {
        bool stranger = c->peer.reader && c->group != atomic_load(&s->group); /* by now */
        if (client_has_left(c) || stranger) {
                ctl_request_done(request);
                client_close(c);
                return;
        }
        struct ctl_call *call = NEW(struct ctl_call);
        *call = (struct ctl_call){.server = s, .client = c->id, .peer = c->peer, .request = *request, .attached = steal_fd(&c->attached)};
        c->patient = c->peer.reader ? nullptr : call;
        c->busy = true;
        c->begun_ms = 0;
        c->told_ms = env_monotonic_ms(env_system());
        for (size_t i = 0; i < s->config.n_commands; i++) {
                const struct ctl_command *command = &s->config.commands[i];
                if (strcmp(command->name, request->words[0]) != 0)
                        continue;
                c->polls = access_reads(command, request);
                call->command = command;
                call->number = ++s->next_id;
                call->needs_turn = call->peer.reader && !c->polls;
                if (call->needs_turn && !access_delegates(command, request))
                        ctl_call_deny(call);
                else if (request->n - 1 < command->words_min || request->n - 1 > command->words_max)
                        ctl_call_fail(call, CTL_USAGE, "usage: %s", command->usage);
                else if (call->peer.reader)
                        c->queued = call;
                else
                        command->run(call);
                return;
        }
        ctl_call_fail(call, CTL_USAGE, "this daemon does not know the command; it may be older than the client");
}

/* A header or a body is complete. */
static void client_complete(struct ctl_server *s, struct client *c) {
        if (!c->in) {
                size_t n;
                if (ctl_frame_length(c->header, c->queued ? CTL_DATA_MAX : CTL_REQUEST_MAX, &n) < 0) {
                        client_refuse(c, "invalid request: bad length");
                        return;
                }
                c->in = xmalloc(n);
                c->in_len = 0;
                c->in_want = n;
                return;
        }
        cleanup_free uint8_t *body = steal_pointer(&c->in);
        const size_t len = c->in_want;
        c->in_len = 0;
        c->in_want = CTL_HEADER;
        if (c->queued) {
                c->queued->data = steal_pointer(&body);
                c->queued->data_len = len;
                c->busy = true;
                c->begun_ms = 0;
                return;
        }
        struct ctl_request request;
        errint_t error = ctl_request_decode(body, len, &request);
        if (error < 0)
                client_refuse(c, error == -EPROTO ? "this daemon uses a different version of the control protocol" : "invalid request");
        else
                run_request(s, c, &request);
}

static void client_read(struct ctl_server *s, struct client *c) {
        while (c->fd >= 0 && !c->busy && !c->out) {
                uint8_t *to = (c->in ? c->in : c->header) + c->in_len;
                ssize_t got = attachment_receive(c->fd, to, c->in_want - c->in_len, c->peer.reader ? NULL : &c->attached);
                if (got < 0 && errno == EINTR)
                        continue;
                if (got < 0 && errno == EAGAIN)
                        return;
                if (got <= 0) {
                        client_close(c);
                        return;
                }
                if (c->begun_ms == 0)
                        c->begun_ms = env_monotonic_ms(env_system());
                c->in_len += (size_t)got;
                if (c->in_len == c->in_want)
                        client_complete(s, c);
        }
}

static void client_write(struct client *c) {
        while (c->out_at < c->out_len) {
                ssize_t sent = send(c->fd, c->out + c->out_at, c->out_len - c->out_at, MSG_NOSIGNAL);
                if (sent < 0 && errno == EINTR)
                        continue;
                if (sent < 0 && errno == EAGAIN)
                        return;
                if (sent < 0) {
                        client_close(c);
                        return;
                }
                c->out_at += (size_t)sent;
                c->begun_ms = env_monotonic_ms(env_system());
        }
        free(c->out);
        c->out = NULL;
        c->begun_ms = 0;
        c->idle_ms = env_monotonic_ms(env_system());
        if (c->closing)
                client_close(c);
}

/* Its command runs: it hears that we live. What is sent is so short that the socket takes it whole, unless the client reads nothing. */
static void client_tell(struct client *c, uint64_t now) {
        CLEANUP(enc_done) struct enc e;

        c->told_ms = now;
        enc_init(&e, CTL_HEADER + 2);
        (void)ctl_wait_encode(&e); /* fits */
        ssize_t sent = send(c->fd, e.data, e.len, MSG_NOSIGNAL);
        if (sent >= 0 && (size_t)sent < e.len)
                client_close(c);
}

static void take_answers(struct ctl_server *s) {
        struct ctl_call *list;

        (void)pthread_mutex_lock(&s->lock);
        list = steal_pointer(&s->answered);
        const bool stopping = s->stopping;
        (void)pthread_mutex_unlock(&s->lock);
        while (list) {
                struct ctl_call *call = list;
                struct client *client = client_of(call);
                list = call->next;
                if (client && call->state && !stopping) {
                        cleanup_free void *state = steal_pointer(&call->state);
                        call->rest(call, state);
                        continue;
                }
                if (client && call->state)
                        client_close(client);
                else if (client)
                        client_answer(client, &call->reply, false);
                call_free(call);
        }
}

static void run_for_reader(void *unused, void *call) {
        (void)unused;
        ((struct ctl_call *)call)->command->run(call);
}

static bool may_take_turn(const struct client *c) {
        return c->queued->needs_turn && !*turn_of(c->queued);
}

static bool may_run(const struct client *c) {
        return c->busy && c->queued->has_turn == c->queued->needs_turn;
}

static struct client *first_queued(struct ctl_server *s, bool (*qualifies)(const struct client *c)) {
        struct client *first = NULL;

        for (struct client *c = s->clients; c < s->clients + CTL_CLIENTS_MAX; c++)
                if (c->queued && qualifies(c) && (!first || c->queued->number < first->queued->number))
                        first = c;
        return first;
}

/* Data is read only then, so that the readers together take the memory of one frame. It comes as
 * bytes because closing a descriptor from a user can block for as long as that user likes. */
static void give_turns(struct ctl_server *s) {
        for (struct client *c; (c = first_queued(s, may_take_turn));) {
                c->queued->has_turn = *turn_of(c->queued) = true;
                if (c->queued->command->takes_data) {
                        c->busy = false;
                        c->begun_ms = env_monotonic_ms(env_system());
                }
        }
}

static void run_next_reader(struct ctl_server *s) {
        give_turns(s);
        struct client *next = first_queued(s, may_run);

        if (!next || !work_queue_is_idle(s->readers))
                return;
        struct ctl_call *call = steal_pointer(&next->queued);
        errint_t error = work_queue_add(s->readers, call);
        if (error < 0)
                ctl_call_fail(call, CTL_FAILED, "the command cannot be run: %s", strerror(-error));
}

/* --- the thread */

struct poll_set {
        struct pollfd fds[CTL_CLIENTS_MAX + 2];
        struct client *of[CTL_CLIENTS_MAX + 2];
        nfds_t n;
        int timeout_ms;
};

static void wake_after(struct poll_set *p, uint64_t ms) {
        p->timeout_ms = p->timeout_ms < 0 ? (int)ms : MIN_OF(p->timeout_ms, (int)ms);
}

/* A full house lets the others wait in the socket's backlog, until somebody leaves or has been idle long enough to be put out. */
static bool may_accept(struct ctl_server *s, struct poll_set *p, uint64_t now) {
        const struct client *c = slot_for_newcomer(s);
        uint64_t until;

        if (!c)
                return false;
        until = c->fd < 0 ? 0 : c->idle_ms + CTL_CROWDED_MS;
        if (now < until)
                wake_after(p, until - now);
        return now >= until;
}

/* When a pause ends the connection. A reader's ends whatever it does, and one that polls gains no time by asking again. */
static uint64_t closes_at_ms(const struct ctl_server *s, const struct client *c) {
        if (c->peer.reader)
                return s->paused_ms + CTL_PAUSED_READER_MS;
        if (c->busy || c->begun_ms != 0)
                return UINT64_MAX;
        return c->polls ? s->paused_ms + CTL_PAUSED_READER_MS : c->idle_ms + CTL_PAUSED_MS;
}

/* True: it is paused. */
static bool drain(struct ctl_server *s, struct poll_set *p, uint64_t now) {
        bool no_reader_runs = work_queue_is_idle(s->readers);

        HOLD(&s->lock);
        bool paused = s->paused;
        s->drained = paused && no_reader_runs;
        for (struct client *c = s->clients; paused && c < s->clients + CTL_CLIENTS_MAX; c++) {
                uint64_t at = c->fd >= 0 ? closes_at_ms(s, c) : UINT64_MAX;
                client_lose_patience(c);
                if (now >= at)
                        client_close(c);
                else if (at != UINT64_MAX)
                        wake_after(p, at - now);
                s->drained = s->drained && c->fd < 0;
        }
        return paused;
}

static void gather(struct ctl_server *s, struct poll_set *p, bool stopping) {
        uint64_t now = env_monotonic_ms(env_system());

        p->n = 0;
        p->timeout_ms = -1;
        bool accepts = !drain(s, p, now) && !stopping;
        for (struct client *c = s->clients; c < s->clients + CTL_CLIENTS_MAX; c++) {
                if (c->fd >= 0 && c->begun_ms != 0 && now >= c->begun_ms + CTL_IDLE_MS)
                        client_close(c);
                if (c->fd >= 0 && c->busy && now >= c->told_ms + CTL_WAIT_MS)
                        client_tell(c, now);
        }
        if (!stopping) /* after those, since a client that is closed passes its turn on */
                run_next_reader(s);
        p->fds[p->n++] = (struct pollfd){.fd = s->wake, .events = POLLIN};
        for (size_t i = 0; i < CTL_CLIENTS_MAX; i++) {
                struct client *c = &s->clients[i];
                if (c->fd < 0)
                        continue;
                if (c->busy)
                        wake_after(p, c->told_ms + CTL_WAIT_MS - now);
                if (c->begun_ms != 0)
                        wake_after(p, c->begun_ms + CTL_IDLE_MS - now);
                p->of[p->n] = c;
                p->fds[p->n++] = (struct pollfd){.fd = c->fd, .events = (short)(c->out ? POLLOUT : c->patient ? POLLRDHUP : c->busy || stopping ? 0 : POLLIN)};
        }
        p->of[p->n] = NULL;
        p->fds[p->n++] = (struct pollfd){.fd = accepts && may_accept(s, p, now) ? s->listener : -1, .events = POLLIN};
}

static void serve(struct ctl_server *s, struct poll_set *p) {
        if (p->fds[0].revents)
                waker_clear(s->wake); /* the flags it stands for are looked at in any case */
        take_answers(s);
        for (nfds_t i = 1; i + 1 < p->n; i++) {
                struct client *c = p->of[i];
                if (c->fd != p->fds[i].fd || !p->fds[i].revents)
                        continue;
                if (c->out)
                        client_write(c);
                else if (c->busy && p->fds[i].revents == POLLRDHUP)
                        client_lose_patience(c);
                else if (c->busy)
                        client_close(c); /* POLLHUP: nobody waits for the answer */
                else
                        client_read(s, c);
        }
        /* Readers who are turned away must not keep the backlog full, in which root waits too. */
        for (unsigned i = 0; p->fds[p->n - 1].revents && i < 4 * CTL_CLIENTS_MAX; i++)
                if (!accept_one(s))
                        break;
}

static void *server_main(void *arg) {
        struct ctl_server *s = arg;
        struct poll_set p;

        disk_wait_avoid(true);
        for (;;) {
                (void)pthread_mutex_lock(&s->lock);
                bool stopping = s->stopping, ending = s->ending;
                if (stopping || ending) {
                        s->quiet = true;
                        (void)pthread_cond_broadcast(&s->changed);
                }
                (void)pthread_mutex_unlock(&s->lock);
                if (ending)
                        return NULL;
                gather(s, &p, stopping);
                int n = poll(p.fds, p.n, p.timeout_ms);
                atomic_fetch_add_explicit(&s->turns, 1, memory_order_relaxed);
                if (n >= 0)
                        serve(s, &p);
        }
}

/* --- life */

static errint_t bind_at(const char *path, int *ret) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};

        if (strlen(path) >= sizeof(address.sun_path))
                return -ENAMETOOLONG;
        memcpy(address.sun_path, path, strlen(path) + 1);
        cleanup_fd int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0)
                return -errno;
        if (unlink(path) < 0 && errno != ENOENT)
                return -errno;
        /* What is bound has the descriptor's mode. Not by umask(2), which holds for what other threads make meanwhile, too. */
        if (fchmod(fd, 0600) < 0 || bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
                return -errno;
        *ret = steal_fd(&fd);
        return 0;
}

errint_t ctl_server_try(const char *path) {
        cleanup_fd int fd = -1;
        errint_t error = bind_at(path, &fd);

        return error < 0 ? error : unlink(path) < 0 ? -errno : 0;
}

errint_t ctl_server_adopt(const struct ctl_server_config *config, int listener, struct ctl_server **ret) {
        struct ctl_server *s = NEW(struct ctl_server);
        errint_t error;

        s->config = *config;
        s->path = xstrdup(config->path);
        s->turn_taken = xcalloc(config->n_commands, sizeof(*s->turn_taken));
        s->listener = listener;
        s->wake = -1;
        atomic_store(&s->group, CTL_NO_GROUP);
        for (size_t i = 0; i < CTL_CLIENTS_MAX; i++)
                s->clients[i].fd = -1;
        (void)pthread_mutex_init(&s->lock, NULL);
        (void)pthread_cond_init(&s->changed, NULL);
        error = listener < 0 ? bind_at(s->path, &s->listener) : 0;
        if (error == 0 && listen(s->listener, (int)CTL_CLIENTS_MAX) < 0)
                error = -errno;
        if (error == 0)
                error = waker_open(&s->wake);
        s->readers = work_queue_new("control-reader", run_for_reader, NULL, s->wake);
        if (error == 0)
                error = thread_start("control", server_main, s, &s->thread);
        if (error < 0) {
                work_queue_free(s->readers);
                if (s->listener >= 0)
                        (void)unlink(s->path);
                cleanup_fdp_(&s->listener);
                cleanup_fdp_(&s->wake);
                free(s->turn_taken);
                free(s->path);
                free(s);
                return error;
        }
        *ret = s;
        return 0;
}

errint_t ctl_server_set_group(struct ctl_server *s, uint32_t gid) {
        atomic_store(&s->group, CTL_NO_GROUP); /* nobody is a reader of a socket that is somebody else's */
        errint_t error = access_set_group(s->path, gid);
        if (error == 0)
                atomic_store(&s->group, gid);
        return error;
}

int ctl_server_listener(const struct ctl_server *s) {
        return s->listener;
}

void ctl_server_pause(struct ctl_server *s, bool on) {
        (void)pthread_mutex_lock(&s->lock);
        s->paused = on;
        s->paused_ms = env_monotonic_ms(env_system());
        s->drained = false;
        (void)pthread_mutex_unlock(&s->lock);
        waker_wake(s->wake);
}

bool ctl_server_is_drained(struct ctl_server *s) {
        HOLD(&s->lock);
        return s->drained;
}

uint64_t ctl_server_turns(struct ctl_server *s) {
        uint64_t turns = atomic_load_explicit(&s->turns, memory_order_relaxed);
        waker_wake(s->wake);
        return turns;
}

void ctl_server_stop(struct ctl_server *s) {
        (void)pthread_mutex_lock(&s->lock);
        bool first = !s->stopping; /* after that the path may be another server's */
        (void)pthread_mutex_unlock(&s->lock);
        if (first)
                (void)unlink(s->path); /* gone already if somebody emptied the directory */
        (void)pthread_mutex_lock(&s->lock);
        s->stopping = true;
        waker_wake(s->wake);
        while (!s->quiet)
                (void)pthread_cond_wait(&s->changed, &s->lock);
        (void)pthread_mutex_unlock(&s->lock);
        work_queue_wait(s->readers);
}

void ctl_server_free(struct ctl_server *s) {
        if (!s)
                return;
        ctl_server_stop(s);
        (void)pthread_mutex_lock(&s->lock);
        s->ending = true;
        (void)pthread_mutex_unlock(&s->lock);
        waker_wake(s->wake);
        (void)pthread_join(s->thread, NULL);
        work_queue_free(s->readers);
        take_answers(s);
        for (size_t i = 0; i < CTL_CLIENTS_MAX; i++) {
                if (s->clients[i].out)
                        client_write(&s->clients[i]); /* as much as the socket takes */
                client_close(&s->clients[i]);
        }
        cleanup_fdp_(&s->listener);
        cleanup_fdp_(&s->wake);
        (void)pthread_mutex_destroy(&s->lock);
        (void)pthread_cond_destroy(&s->changed);
        free(s->turn_taken);
        free(s->path);
        free(s);
}
