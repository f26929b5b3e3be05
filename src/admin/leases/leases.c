/* leases.c: leases by name for who asks over the control socket. A lease belongs to a connection: it is taken for it, kept when it asks,
 * and given up at once when its last holder has closed it. One thread looks after all of them; each has at most one operation under way.
 *
 * The words of a connection after `lease NAME TTL WAIT`: the first reply tells the token, or why there is none. Then `keep` is answered by
 * 0 (kept), 1 (lost) or 4 (not now: nobody knows); `drop` by 0 (given up) or 1 (it had been lost). What is not known to be given up is
 * given up again later.
 *
 * What became of a request that was queued is looked up in the table; whoever waits no longer asks once more: who holds a lease already
 * gets its token, in an answer that is as stable as any. */
#include "lease_internal.h"

#include "admin/caller.h"
#include "admin/holders.h"
#include "base/env.h"
#include "base/log.h"
#include "base/utc.h"
#include "base/waker.h"
#include "ctl/service_report.h"
#include "lease_rights.h"
#include <glib.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LEASE_TELL_MS   1000u /* between two signs of life to who waits */
#define LEASE_LOOK_MS   1000u /* a history that was taken over tells no events */
#define LEASE_RETRY_MS  500u  /* giving up what could not be given up */
#define LEASE_SHORT_MS  30000u /* how long a lease that no command uses may block others */
#define LEASE_READS_MAX 4u     /* from one connection, before the others have their turn */
#define FOREVER         UINT64_MAX

/* --- what the client is told */

static void leave(struct lease *l) {
        l->leaving = true;
        cleanup_fdp_(&l->fd);
}

/* Replies are so short that the socket takes them whole, unless nobody reads. */
static void send_frame(struct lease *l, const struct enc *e) {
        if (l->fd >= 0 && send(l->fd, e->data, e->len, MSG_NOSIGNAL) != (ssize_t)e->len)
                leave(l);
}

static void reply(struct lease *l, enum ctl_status status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void reply(struct lease *l, enum ctl_status status, const char *fmt, ...) {
        CLEANUP(enc_done) struct enc e;
        char message[CTL_MESSAGE_MAX];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(message, sizeof(message), fmt, ap);
        va_end(ap);
        enc_init(&e, CTL_MESSAGE_MAX + 64);
        errint_t error = ctl_reply_encode(&e, status, message, NULL, 0);
        POST(error == 0);
        send_frame(l, &e);
}

static void tell(struct lease *l, uint64_t now) {
        CLEANUP(enc_done) struct enc e;

        l->told_ms = now;
        enc_init(&e, CTL_HEADER + 2);
        (void)ctl_wait_encode(&e); /* fits */
        send_frame(l, &e);
}

/* Not the lease's fault. */
static void reply_error(struct lease *l, errint_t error, enum ctl_status otherwise) {
        struct engine_status s;
        char reason[512];

        if (error == -EIO && l->until_ms && !l->token) /* the cluster was lost meanwhile: a client that waits will ask again */
                error = -EROFS;
        if (error != -EROFS) {
                reply(l, otherwise, "%s",
                      error == -ENOLCK ? "the limit on locks is reached (locks_max, lock_waits_max)" : strerror(-error));
                return;
        }
        engine_status(l->server->cluster->engine, &s);
        cluster_reason(l->server->cluster, &s, REASON_FULL, reason, sizeof(reason));
        reply(l, s.store_failed ? otherwise : CTL_NO_QUORUM, "the node is read-only: %s", reason[0] ? reason : "no quorum");
}

/* --- what the table says */

struct found {
        const struct lease *lease;
        struct lock_owner self;
        bool held, ours;
        struct lock_info holder;
        uint64_t waits; /* the number of our request that waits */
};
static bool look(void *ctx, const struct lock_info *info) {
        struct found *f = ctx;
        bool ours =
                info->owner.node == f->self.node && info->owner.incarnation == f->self.incarnation && info->owner.owner == f->self.owner;

        if (info->what != LOCK_LEASE || strcmp(info->name, f->lease->name) != 0)
                return true;
        if (info->number == 0) {
                f->held = true;
                f->ours = ours;
                f->holder = *info;
        } else if (ours) {
                f->waits = info->number;
        }
        return true;
}

static struct found find(const struct lease *l) {
        struct found f = {.lease = l, .self.owner = l->owner};
        const struct fs_backend b = engine_backend(l->server->cluster->engine);

        b.self(b.ctx, &f.self.node, &f.self.incarnation);
        const struct state *s = shared_state_read(l->server->state);
        locks_each(s->locks, look, &f);
        shared_state_done_read(l->server->state);
        return f;
}

static void reply_held(struct lease *l, const char *still) {
        struct found f = find(l);
        char quoted[4 * LIMIT_NAME + 8], program[4 * LIMIT_PROGRAM + 8], node[256] = "-", when[UTC_TEXT];
        struct net *net = l->server->cluster->net;

        (void)log_quote(l->name, strlen(l->name), quoted, sizeof(quoted));
        if (!f.held) {
                reply(l, CTL_FAILED, "%s was held by another process a moment ago", quoted);
                return;
        }
        (void)net->ops->node_name(net, f.holder.owner.node, node, sizeof(node)); /* unknown: "-" */
        (void)log_quote(f.holder.program, strlen(f.holder.program), program, sizeof(program));
        reply(l, CTL_FAILED, "%s is %sheld by process %d (%s) on node %u (%s) since %s%s", quoted, still, (int)f.holder.pid, program,
              f.holder.owner.node, node, utc_text(f.holder.since.sec, when),
              f.holder.orphaned ? ", whose daemon or node is offline: the lease ends when it expires" : "");
}

/* --- operations */

static void done(void *ctx, const struct op_result *result) {
        struct lease *l = ctx;
        struct lease_server *s = l->server;

        (void)pthread_mutex_lock(&s->lock); /* the wake-up too: once the lock is free the lease may be gone, and the server */
        /* Noted as "queued", so that a next daemon of any version also asks again. */
        const bool again = (l->step == STEP_QUEUE && result->error == 0) ||
                           (l->step == STEP_EXTEND && result->error == -EAGAIN);
        l->result = again ? (struct op_result){.offset = 1} : *result;
        s->moved = s->moved || again;
        l->answered = true;
        waker_wake(s->loop.wake);
        (void)pthread_mutex_unlock(&s->lock);
}

static void submit(struct lease *l, enum phase phase, struct op *op) {
        op->caller = l->caller;
        env_system()->realtime(NULL, &op->time.sec, &op->time.nsec);
        l->phase = phase;
        l->asked = true;
        engine_submit(l->server->cluster->engine, op, done, l, NULL);
}

static struct op_name name_of(const struct lease *l) {
        return (struct op_name){.text = l->name, .len = strlen(l->name)};
}

static void take(struct lease *l, bool wait) {
        const uint64_t ttl_ms = l->step == STEP_QUEUE ? LEASE_SHORT_MS : l->ttl_ms;
        struct op op = {.kind = OP_LEASE_TAKE,
                        .lease_take = {.name = name_of(l), .owner = l->owner, .ttl_ms = ttl_ms, .flags = wait ? LOCK_WAIT : 0}};
        submit(l, TAKING, &op);
}

/* A queued request is granted even if its node has just died, so it gets a short time to live. The
 * client is told only after a request that cannot be queued has set the full time. */
static void ask(struct lease *l) {
        if (l->until_ms && l->ttl_ms > LEASE_SHORT_MS) {
                const struct found f = find(l);
                l->step = f.held && !f.ours ? STEP_QUEUE : STEP_EXTEND;
        }
        take(l, l->until_ms && l->step != STEP_EXTEND);
}

/* Whatever there is of it in the table goes: a token, a request that waits, or what an operation left that nobody has an answer to. */
static void give_up(struct lease *l, uint64_t now) {
        if (now < l->retry_ms)
                return;
        l->token = l->token ?: l->granted;
        if (l->token) {
                struct op op = {.kind = OP_LEASE_DROP, .lease_drop = {.name = name_of(l), .token = l->token}};
                submit(l, DROPPING, &op);
                return;
        }
        uint64_t waits = find(l).waits;
        if (waits) {
                struct op op = {.kind = OP_WITHDRAW, .withdraw = {.number = waits}};
                submit(l, WITHDRAWING, &op);
                return;
        }
        take(l, false);
}

static void taken(struct lease *l, const struct op_result *r, uint64_t now) {
        l->granted = r->error == 0 && r->offset == 0 ? r->ino : 0;
        l->looked_ms = now;
        l->phase = WAITING;
        if (r->error == 0)
                return;
        bool nothing = r->error == -EAGAIN || r->error == -ENOLCK; /* is left of it, but for an earlier request */
        if (!l->leaving && r->error == -EAGAIN)
                reply_held(l, "");
        else if (!l->leaving)
                reply_error(l, r->error, CTL_FAILED);
        if (!nothing)
                l->retry_ms = l->leaving ? now + LEASE_RETRY_MS : 0;
        leave(l);
        if (nothing && find(l).waits == 0)
                l->phase = GONE;
}

static void flushed(void *ctx, const struct op_result *result) {
        struct lease *l = ctx;
        struct lease_server *s = l->server;

        (void)pthread_mutex_lock(&s->lock); /* as in done() */
        l->barrier = result->error;
        waker_wake(s->loop.wake);
        (void)pthread_mutex_unlock(&s->lock);
}

/* A token is a position, which a power cut could hand out again. So the client learns it only after a barrier. A slow disk may take
 * longer than the time to live: until then, taking the lease again renews it. The turns of rollouts use no token. */
static void confirm(struct lease *l, uint64_t now) {
        const errint_t error = l->barrier;

        if (error == -EINPROGRESS) {
                if (now >= l->looked_ms + l->ttl_ms / 3)
                        ask(l);
        } else if (l->barrier_token != l->granted && !g_str_has_prefix(l->name, SERVICE_KEY)) {
                l->barrier_token = l->granted;
                l->barrier = -EINPROGRESS;
                engine_barrier(l->server->cluster->engine, flushed, l);
        } else if (error < 0) {
                reply_error(l, error, CTL_FAILED);
                leave(l);
        } else {
                l->token = l->granted;
                l->granted = 0;
                l->phase = HELD;
                fs_lease_taken(l->server->fs, l->owner, l->caller.pid, holder_connection(l->fd));
                reply(l, CTL_OK, "%llu", (unsigned long long)l->token);
        }
}

static void kept(struct lease *l, const struct op_result *r) {
        l->phase = HELD;
        if (r->error == 0)
                reply(l, CTL_OK, "kept");
        else if (r->error != -ESTALE)
                reply_error(l, r->error, CTL_NO_QUORUM);
        else {
                reply(l, CTL_FAILED, "it expired and was revoked");
                leave(l);
                l->phase = GONE;
        }
}

static void ignore_result(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}

static void dropped(struct lease *l, const struct op_result *r, uint64_t now) {
        if (r->error != 0 && r->error != -ESTALE) {
                l->retry_ms = now + LEASE_RETRY_MS;
                return;
        }
        /* The grant is on disk, and a power cut would bring it back. Nobody has to wait for this. */
        if (l->ttl_ms > LEASE_SHORT_MS && !g_str_has_prefix(l->name, SERVICE_KEY))
                engine_barrier(l->server->cluster->engine, ignore_result, NULL);
        reply(l, r->error == 0 ? CTL_OK : CTL_FAILED, "%s", r->error == 0 ? "dropped" : "it expired and was revoked");
        leave(l);
        l->phase = GONE;
}

static void take_answer(struct lease *l, uint64_t now) {
        (void)pthread_mutex_lock(&l->server->lock);
        bool answered = l->answered;
        struct op_result r = l->result;
        l->answered = false;
        (void)pthread_mutex_unlock(&l->server->lock);
        if (!answered)
                return;
        l->asked = false;
        l->step = STEP_NONE;
        if (l->phase == TAKING)
                taken(l, &r, now);
        else if (l->phase == KEEPING)
                kept(l, &r);
        else if (l->phase == DROPPING)
                dropped(l, &r, now);
        else if (r.error != 0 && r.error != -ENOENT) /* WITHDRAWING; -ENOENT: it may have been granted */
                l->retry_ms = now + LEASE_RETRY_MS;
}

static void wait_on(struct lease *l, uint64_t now, bool moved) {
        char still[64];

        if (now >= l->until_ms) {
                (void)snprintf(still, sizeof(still), "after %llu ms still ", (unsigned long long)l->wait_ms);
                reply_held(l, still);
                leave(l);
        } else if (engine_ring_stalled(l->server->cluster->engine)) {
                reply_error(l, -EROFS, CTL_FAILED);
                leave(l);
        } else if (moved || now >= l->looked_ms + LEASE_LOOK_MS) {
                l->looked_ms = now;
                if (find(l).waits == 0)
                        ask(l);
        }
}

static void act(struct lease *l, uint64_t now, bool moved) {
        take_answer(l, now);
        if (l->asked || l->phase == GONE)
                return;
        if (l->fresh)
                l->phase = l->leaving ? GONE : WAITING;
        if (l->fresh && !l->leaving)
                ask(l);
        else if (!l->leaving && l->granted)
                confirm(l, now);
        else if (!l->leaving && l->phase == WAITING)
                wait_on(l, now, moved);
        l->fresh = false;
        if (l->asked || l->phase == GONE)
                return;
        if (l->leaving) {
                give_up(l, now);
        } else if (l->phase == HELD && l->keep_wanted) {
                struct op op = {.kind = OP_LEASE_KEEP, .lease_keep = {.name = name_of(l), .token = l->token}};
                l->keep_wanted = false;
                submit(l, KEEPING, &op);
        }
}

/* --- what the client says */

static bool obey(struct lease *l, const uint8_t *body, size_t n) {
        struct ctl_request request;
        bool known = false;

        if (ctl_request_decode(body, n, &request) < 0)
                return false;
        if (l->token && strcmp(request.words[0], "keep") == 0)
                known = l->keep_wanted = true;
        else if (l->token && strcmp(request.words[0], "drop") == 0)
                known = l->leaving = true; /* the connection stays for the answer */
        ctl_request_done(&request);
        return known;
}

/* A client that never stops sending must not keep the others from their renewals. */
static void hear(struct lease *l) {
        for (unsigned i = 0; i < LEASE_READS_MAX && l->fd >= 0; i++) {
                size_t n = 0;
                ssize_t got = recv(l->fd, l->in + l->in_len, sizeof(l->in) - l->in_len, MSG_DONTWAIT);
                if (got < 0 && errno == EINTR)
                        continue;
                if (got < 0 && errno == EAGAIN)
                        return;
                if (got <= 0) {
                        leave(l);
                        return;
                }
                l->in_len += (size_t)got;
                while (l->in_len >= CTL_HEADER) {
                        if (ctl_frame_length(l->in, sizeof(l->in) - CTL_HEADER, &n) < 0) {
                                leave(l);
                                return;
                        }
                        if (l->in_len < CTL_HEADER + n)
                                break;
                        if (!obey(l, l->in + CTL_HEADER, n)) {
                                leave(l);
                                return;
                        }
                        l->in_len -= CTL_HEADER + n;
                        memmove(l->in, l->in + CTL_HEADER + n, l->in_len);
                }
        }
}

/* --- the thread */

static bool take_arrived(struct lease_server *s, bool *ret_moved) {
        (void)pthread_mutex_lock(&s->lock);
        while (s->arrived) {
                struct lease *l = s->arrived;
                s->arrived = l->next;
                l->next = s->leases;
                s->leases = l;
                l->owner = ++s->next_owner;
        }
        bool ending = s->loop.ending;
        *ret_moved = s->moved;
        s->moved = false;
        (void)pthread_mutex_unlock(&s->lock);
        return ending;
}

static uint64_t next_look(const struct lease *l) {
        uint64_t at = FOREVER;

        if (l->phase == WAITING && !l->leaving)
                at = l->granted ? l->looked_ms + l->ttl_ms / 3 : MIN_OF(l->until_ms, l->looked_ms + LEASE_LOOK_MS);
        if (l->leaving && !l->asked && l->phase != GONE)
                at = l->retry_ms;
        if (l->fd >= 0 && !l->token)
                at = MIN_OF(at, l->told_ms + LEASE_TELL_MS);
        return at;
}

static void drop_gone(struct lease_server *s) {
        for (struct lease **link = &s->leases; *link;) {
                struct lease *l = *link;
                if (l->phase != GONE || l->barrier == -EINPROGRESS) {
                        link = &l->next;
                        continue;
                }
                *link = l->next;
                fs_lease_ended(s->fs, l->owner);
                cleanup_fdp_(&l->fd);
                (void)pthread_mutex_lock(&s->lock);
                lease_room_release(&s->room, l->name, l->caller.uid);
                (void)pthread_mutex_unlock(&s->lock);
                free(l);
        }
}

static void *server_main(void *arg) {
        struct lease_server *s = arg;
        struct pollfd fds[LEASES_MAX + 1];
        bool moved;

        while (!take_arrived(s, &moved)) {
                uint64_t now = env_monotonic_ms(env_system()), at = FOREVER;
                nfds_t n = 1;

                fds[0] = (struct pollfd){.fd = s->loop.wake, .events = POLLIN};
                for (struct lease *l = s->leases; l; l = l->next) {
                        act(l, now, moved);
                        if (l->fd >= 0 && !l->token && now >= l->told_ms + LEASE_TELL_MS)
                                tell(l, now);
                        at = MIN_OF(at, next_look(l));
                }
                drop_gone(s);
                for (struct lease *l = s->leases; l; l = l->next)
                        fds[n++] = (struct pollfd){.fd = l->fd, .events = POLLIN};
                now = env_monotonic_ms(env_system());
                int timeout = at == FOREVER ? -1 : at <= now ? 0 : (int)MIN_OF(at - now, (uint64_t)60000);
                if (poll(fds, n, timeout) <= 0)
                        continue;
                if (fds[0].revents)
                        waker_clear(s->loop.wake); /* what it stands for is looked at in any case */
                n = 1;
                for (struct lease *l = s->leases; l; l = l->next)
                        if (fds[n++].revents)
                                hear(l);
        }
        return NULL;
}

errint_t lease_server_continue(struct lease_server *s) {
        return thread_loop_start(&s->loop, "leases", server_main, s);
}

errint_t lease_server_start(const struct cluster *cluster, struct shared_state *state, struct fs *fs, struct lease_server **ret) {
        struct lease_server *s = NEW(struct lease_server);

        s->cluster = cluster;
        s->state = state;
        s->fs = fs;
        (void)pthread_mutex_init(&s->lock, NULL);
        errint_t error = waker_open(&s->loop.wake);
        if (error == 0)
                error = lease_server_continue(s);
        if (error < 0) {
                lease_server_free(s);
                return error;
        }
        *ret = s;
        return 0;
}

void lease_server_pause(struct lease_server *s) {
        thread_loop_pause(&s->loop);
}

void lease_server_stop(struct lease_server *s) {
        if (!s)
                return;
        lease_server_pause(s);
        for (struct lease *l = s->leases; l; l = l->next)
                leave(l);
}

void lease_server_free(struct lease_server *s) {
        if (!s)
                return;
        while (s->leases) {
                struct lease *l = s->leases;
                s->leases = l->next;
                free(l);
        }
        cleanup_fdp_(&s->loop.wake);
        (void)pthread_mutex_destroy(&s->lock);
        free(s);
}

void lease_server_moved(struct lease_server *s) {
        if (!s)
                return;
        (void)pthread_mutex_lock(&s->lock);
        bool anybody = s->room.n > 0;
        s->moved = s->moved || anybody;
        (void)pthread_mutex_unlock(&s->lock);
        if (anybody)
                waker_wake(s->loop.wake);
}

/* --- the command */

struct lease_request {
        struct lease_server *server;
        char name[LIMIT_NAME + 1];
        uint64_t ttl_ms, wait_ms;
        bool forever;
        struct op_caller caller;
};

/* On the control socket's own thread, since it takes the connection. */
static void admit(struct ctl_call *c, const void *request) {
        const struct lease_request *r = request;
        struct lease_server *s = r->server;
        const uint64_t now = env_monotonic_ms(env_system());

        (void)pthread_mutex_lock(&s->lock);
        const unsigned limit = lease_room_take(&s->room, r->name, r->caller.uid);
        (void)pthread_mutex_unlock(&s->lock);
        if (limit != 0) {
                ctl_call_fail(c, CTL_FAILED, "too many leases are held or awaited on this node (the limit is %u)", limit);
                return;
        }
        struct lease *l = NEW(struct lease);
        *l = (struct lease){.server = s,
                            .fd = -1,
                            .ttl_ms = r->ttl_ms,
                            .wait_ms = r->wait_ms,
                            .told_ms = now,
                            .looked_ms = now,
                            .phase = WAITING,
                            .fresh = true,
                            .caller = r->caller};
        memcpy(l->name, r->name, sizeof(l->name));
        l->until_ms = r->forever ? FOREVER : r->wait_ms ? now + r->wait_ms : 0;
        l->fd = ctl_call_take(c);
        (void)pthread_mutex_lock(&s->lock);
        l->next = s->arrived;
        s->arrived = l;
        (void)pthread_mutex_unlock(&s->lock);
        waker_wake(s->loop.wake);
}

void lease_command(struct lease_server *s, struct ctl_call *c) {
        const char *wait = ctl_call_word(c, 2);
        struct lease_request r = {.server = s, .forever = strcmp(wait, "forever") == 0};
        g_autofree char *name = lease_name_for(c, s->state, ctl_call_word(c, 0));

        if (!name)
                return;
        if (!g_ascii_string_to_unsigned(ctl_call_word(c, 1), 10, LEASE_TTL_MIN_MS, LEASE_TTL_MAX_MS, &r.ttl_ms, NULL) ||
            (!r.forever && !g_ascii_string_to_unsigned(wait, 10, 0, LIMIT_LEASE_TTL_MS, &r.wait_ms, NULL))) {
                ctl_call_fail(c, CTL_USAGE, "usage: lease NAME TTL_MS forever|WAIT_MS; the time to live is 1 s to 24 h");
                return;
        }
        memcpy(r.name, name, strlen(name));
        r.caller = caller_of(c);
        ctl_call_continue(c, admit, &r, sizeof(r));
}
