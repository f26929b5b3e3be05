/* engine_effects.c: carrying out what a step asked for, in its order, as the runner and without locks; and events of the transport. */
#include "engine_internal.h"

#include "base/hold.h"
#include "base/log.h"
#include "base/usdt.h"
#include "core/op_traits.h"
#include <string.h>

/* --- sending */

static void keep_unsent(struct engine *e, const struct iovec *iov, int n) {
        size_t len = 0, at = 0;
        for (int i = 0; i < n; i++)
                len += iov[i].iov_len;
        struct message *m = xmalloc(sizeof(*m) + len);
        m->next = NULL;
        m->len = len;
        for (int i = 0; i < n; i++) {
                memcpy(m->data + at, iov[i].iov_base, iov[i].iov_len);
                at += iov[i].iov_len;
        }
        *e->unsent_tail = m;
        e->unsent_tail = &m->next;
        e->unsent_n++;
}

void effects_drop_unsent(struct engine *e) {
        while (e->unsent) {
                struct message *m = e->unsent;
                e->unsent = m->next;
                free(m);
        }
        e->unsent_tail = &e->unsent;
        e->unsent_n = 0;
}

static void post_plain(struct engine *e, enum repl_event_kind kind) {
        struct event *ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = kind;
        engine_post(e, ev, false);
}

void engine_give_up(struct engine *e) {
        if (e->patient || (engine_writable(e) == 0 && e->primary_epoch == 0))
                post_plain(e, REPL_GIVE_UP);
}

void engine_force(struct engine *e) {
        post_plain(e, REPL_FORGIVE);
}

static void effect_send(struct engine *e, const struct repl_effect *f) {
        struct iovec iov[2] = {{.iov_base = (void *)(uintptr_t)f->send.data, .iov_len = f->send.len},
                               {.iov_base = (void *)(uintptr_t)f->send.data2, .iov_len = f->send.len2}};
        int n = f->send.len2 > 0 ? 2 : 1;

        if (e->unsent) {
                keep_unsent(e, iov, n);
                return;
        }
        latency_sent(e, f->send.data, f->send.len); /* before: the loopback delivers at once; one that is refused is never delivered */
        errint_t error = e->net->ops->send(e->net, iov, n);
        if (error == 0) {
                metric_add(e->config.metrics, METRIC_MESSAGES_SENT, 1);
                USDT1(message_sent, f->send.len + f->send.len2);
        } else if (error == -EAGAIN) {
                keep_unsent(e, iov, n);
                post_plain(e, REPL_BUSY);
        } else if (error != -ENOTCONN) { /* a message into a closed connection is lost, as in any view change */
                log_error("transport refused a message of %zu bytes: %s", f->send.len + f->send.len2, strerror(-error));
        }
}

void effects_resend(struct engine *e, void *ctx) {
        (void)ctx;
        if (!e->unsent)
                return;
        while (e->unsent) {
                struct message *m = e->unsent;
                errint_t error = e->net->ops->send(e->net, &(struct iovec){.iov_base = m->data, .iov_len = m->len}, 1);
                if (error == -EAGAIN)
                        return;
                if (error == 0) {
                        metric_add(e->config.metrics, METRIC_MESSAGES_SENT, 1);
                        USDT1(message_sent, m->len);
                }
                e->unsent_n--;
                if (!(e->unsent = m->next))
                        e->unsent_tail = &e->unsent;
                free(m);
        }
        post_plain(e, REPL_SENT);
}

/* --- operations */

static void count_operation(struct engine *e, const struct repl_effect *f) {
        struct metrics *m = e->config.metrics;

        metric_add(m, METRIC_OPERATIONS, 1);
        if (f->commit.result.error < 0)
                metric_add(m, METRIC_OPERATIONS_REFUSED, 1);
        else if (op_kind_has(f->commit.op->kind, OP_HAS_PAYLOAD))
                metric_add(m, METRIC_CONTENT_OPERATIONS, 1);
}

/* Content goes to the disk here. Without the state's lock, under which readers would wait for that: what the store needs to know is in the
 * change set, and of the state in its position and checksum, which the runner alone moves. */
static errint_t append(struct engine *e, const struct repl_effect *f, bool lazy, bool expendable) {
        struct store *store = e->config.store;
        struct store_record record = {.pos = f->commit.pos,
                                      .op = f->commit.op,
                                      .head = f->commit.head,
                                      .head_len = f->commit.head_len,
                                      .changes = f->commit.changes,
                                      .arrival = latency_arrival(e, f->commit.op),
                                      .lazy = lazy,
                                      .expendable = expendable,
                                      .now_ms = e->now_ns / 1000000u,
                                      .state = e->shared};

        return store->ops->append(store, &record);
}

/* If its caller was told that it failed, the operation counts as another node's. */
static bool is_from_kernel(struct engine *e, const struct repl_effect *f) {
        return f->commit.from_kernel && request_table_visit(e->requests, f->commit.token, NULL, NULL);
}

static void effect_commit(struct engine *e, const struct repl_effect *f) {
        count_operation(e, f);
        if (e->hooks.changed)
                e->hooks.changed(e->hooks.ctx, f->commit.changes, f->commit.pos.seq, is_from_kernel(e, f));
        const bool on_lazy_paths = lazy_paths_cover(e->lazy.paths, e->config.state, f);
        const bool lazy = on_lazy_paths && e->level != LEVEL_FILE;
        const bool expendable = on_lazy_paths || f->commit.changes->n == 0 || f->commit.changes->only_lock_directories;
        atomic_store(lazy ? &e->lazy.last_lazy : &e->lazy.last_other, f->commit.pos.seq);
        atomic_store(&e->appended_seq, f->commit.pos.seq);
        if (atomic_load(&e->failed))
                return;
        errint_t error = append(e, f, lazy, expendable); /* in trouble too: the store keeps track of what a rescue has to bring home */
        if (error < 0 && !atomic_load(&e->troubled))
                engine_trouble(e, error, "append to the log");
        else
                USDT2(log_append, f->commit.pos.seq, f->commit.head_len + f->commit.op->payload.len);
        latency_applied(e, f);
        USDT3(operation_applied, f->commit.pos.seq, f->commit.op->kind, f->commit.result.error);
}

static void effect_invalidate(struct engine *e, const struct repl_effect *f) {
        if (e->hooks.invalidate)
                e->hooks.invalidate(e->hooks.ctx, f->commit.changes, f->commit.pos.seq, is_from_kernel(e, f));
        else
                engine_invalidated(e, f->commit.pos.seq);
}

static void effect_reply(struct engine *e, const struct repl_effect *f) {
        struct engine_request *q = request_table_take(e->requests, f->reply.token);

        if (!q)
                return;
        latency_stable(e, f);
        USDT2(operation_stable, f->reply.pos.seq, f->reply.result.error);
        engine_finish(e, q, &f->reply.result);
}

static void effect_role(struct engine *e, const struct repl_effect *f) {
        bool was_stalled = atomic_exchange(&e->ring_stalled, f->role.stalled);

        if (f->role.stalled && !was_stalled)
                metric_add(e->config.metrics, METRIC_STALLS, 1);
        if (f->role.primary || f->role.minority)
                atomic_store(&e->outvoted, f->role.minority);
        atomic_store(&e->accepts, f->role.primary || f->role.settling);
        atomic_store(&e->patient, f->role.patient);
        atomic_store(&e->primary_epoch, f->role.primary ? f->role.epoch : 0);
        latency_role(e, f->role.primary);
        engine_trace(e, "role: %s, epoch %llu: %s",
                     f->role.primary    ? "primary"
                     : f->role.settling ? "settling"
                                        : "read-only",
                     (unsigned long long)f->role.epoch, f->role.reason ? f->role.reason : "");
        if (f->role.primary)
                log_info("primary: epoch %llu", (unsigned long long)f->role.epoch);
        else if (f->role.settling)
                log_debug("requests are waiting: %s", f->role.reason);
        else if (f->role.stalled)
                log_error("read-only: %s", f->role.reason);
        else if (!f->role.disk_hangs) /* the disk watch has logged that */
                log_notice("read-only: %s", e->config.read_only_reason ? e->config.read_only_reason : f->role.reason);
        if (e->hooks.role)
                e->hooks.role(e->hooks.ctx, f->role.primary, f->role.reason);
}

static void effect_leave(struct engine *e) {
        e->net->ops->leave(e->net);
        engine_lock(e);
        e->left = true;
        (void)pthread_cond_broadcast(&e->quiet_cond);
        engine_unlock(e);
}

static void effect_conflict(struct engine *e, const struct repl_effect *f) {
        metric_add(e->config.metrics, METRIC_CONFLICTS, 1);
        log_warning("conflict: operation (%llu, %llu), %zu bytes, is not in the history of the cluster",
                    (unsigned long long)f->conflict.pos.epoch, (unsigned long long)f->conflict.pos.seq,
                    f->conflict.head_len + f->conflict.payload.len);
}

static void effect_run(struct engine *e, const struct repl_effect *f) {
        switch (f->kind) {
        case EFFECT_SEND:
                effect_send(e, f);
                break;
        case EFFECT_DATAGRAM:
                e->net->ops->send_datagram(e->net, f->datagram.node, f->datagram.port, f->datagram.data);
                break;
        case EFFECT_COMMIT:
                effect_commit(e, f);
                break;
        case EFFECT_INVALIDATE:
                effect_invalidate(e, f);
                break;
        case EFFECT_FLUSH:
                engine_want_barrier(e, f->flush.seq);
                break;
        case EFFECT_PERSIST:
                engine_persist(e, f);
                break;
        case EFFECT_REPLY:
                effect_reply(e, f);
                break;
        case EFFECT_ARM:
                timer_arm(e, f->arm.id, f->arm.at_ms);
                break;
        case EFFECT_READ_LOG:
                engine_read_log(e, &f->read_log);
                break;
        case EFFECT_REPLACE:
                engine_replace(e, f);
                break;
        case EFFECT_ROLE:
                effect_role(e, f);
                break;
        case EFFECT_CONFLICT:
                effect_conflict(e, f);
                break;
        case EFFECT_SAVE:
                engine_save(e, f);
                break;
        case EFFECT_NOTE:
                engine_note(e, f);
                break;
        case EFFECT_LEAVE:
                effect_leave(e);
                break;
        case EFFECT_REJOIN:
                disk_watch_rejoin(e->watch, f->rejoin.if_needed);
                break;
        case EFFECT_STABLE:
                if (e->hooks.locks_stable)
                        e->hooks.locks_stable(e->hooks.ctx, f->stable.seq);
                break;
        case EFFECT_NODE_STATUS:
                if (e->hooks.node_status)
                        e->hooks.node_status(e->hooks.ctx);
                break;
        case EFFECT_CLOSE_NOTICE:
                if (e->hooks.close_notice)
                        e->hooks.close_notice(e->hooks.ctx, &f->close_notice);
                break;
        case EFFECT_FATAL:
                log_error("%s", f->text.text);
                if (e->hooks.fatal)
                        e->hooks.fatal(e->hooks.ctx, f->text.text);
                break;
        case EFFECT_LOG:
                log_at((enum log_level)f->text.level, "%s", f->text.text);
                break;
        case EFFECT_TRACE:
                engine_trace(e, "%s", f->text.text);
                break;
        }
}

static void read_applied(struct engine_request *q, void *ret) {
        *(bool *)ret = q->applied;
}

/* The kernel takes a failed operation for one that did not happen, and was not told when this one was applied. One that is applied only
 * after it has failed is invalidated like another node's. */
static bool fails_after_applying(struct engine *e, const struct repl_effect *f) {
        if (f->kind != EFFECT_REPLY || f->reply.result.error != -EIO)
                return false;
        bool applied = true; /* if it was answered early, perhaps before it was applied */
        (void)request_table_visit(e->requests, f->reply.token, read_applied, &applied);
        return applied;
}

void effects_run(struct engine *e, const struct repl_effects *effects) {
        bool doubt = false;

        for (size_t i = 0; i < effects->n; i++) {
                doubt |= fails_after_applying(e, &effects->items[i]);
                effect_run(e, &effects->items[i]);
        }
        if (doubt && e->hooks.invalidate_all)
                e->hooks.invalidate_all(e->hooks.ctx, NULL);
}

/* --- the transport's callbacks: hand over and return */

_Static_assert(NET_DATAGRAM_SIZE == REPL_DATAGRAM_SIZE, "the transport carries the machine's datagrams");

/* Anybody on the network can repeat datagrams, so they must not pile up. */
static bool has_room_for_datagram(struct engine *e) {
        HOLD(&e->lock);
        return e->queue.n < 4 * (size_t)REPL_MEMBERS_MAX;
}

static void net_deliver(void *ctx, struct net_member sender, const void *data, size_t len) {
        struct engine *e = ctx;
        struct repl_event ev = {.kind = REPL_DELIVER,
                                .deliver = {.sender = {.node = sender.node, .pid = sender.pid}, .data = data, .len = len}};

        if (sender.pid == NET_DATAGRAM_PID) {
                ev.kind = REPL_DATAGRAM;
                if (has_room_for_datagram(e))
                        engine_deliver(e, &ev);
                return;
        }
        metric_add(e->config.metrics, METRIC_MESSAGES_DELIVERED, 1);
        USDT2(message_delivered, sender.node, len);
        engine_deliver(e, &ev);
}

static void net_view(void *ctx, struct net_ring ring, const struct net_member *members, size_t n) {
        struct engine *e = ctx;
        size_t kept = MIN_OF(n, REPL_MEMBERS_MAX);
        struct event *ev = event_new(EVENT_REPL, kept * sizeof(struct repl_member));
        struct repl_member *to = (struct repl_member *)(void *)ev->data;

        engine_meet_node(e);
        metric_add(e->config.metrics, METRIC_VIEW_CHANGES, 1);
        USDT3(view_change, ring.node, ring.seq, n);
        engine_trace(e, "view: ring %u.%llu, %zu members", ring.node, (unsigned long long)ring.seq, n);
        if (kept < n)
                log_error("the group has %zu members; at most %u are supported, the rest are ignored", n, REPL_MEMBERS_MAX);
        for (size_t i = 0; i < kept; i++)
                to[i] = (struct repl_member){.node = members[i].node, .pid = members[i].pid};
        ev->repl.kind = REPL_VIEW;
        ev->repl.view.ring = (struct repl_ring){.node = ring.node, .seq = ring.seq};
        ev->repl.view.members = to;
        ev->repl.view.n = kept;
        disk_watch_observe(e->watch, &ev->repl);
        engine_post(e, ev, false);
}

static void net_quorum(void *ctx, const struct quorum_verdict *q) {
        struct engine *e = ctx;
        struct event *ev = event_new(EVENT_REPL, q->n_nodes * sizeof(uint32_t));

        engine_meet_node(e);
        engine_trace(e, "quorum: ring %u.%llu, %s, %u of %u votes", q->ring.node, (unsigned long long)q->ring.seq,
                     q->quorate ? "yes" : "no", q->total_votes, q->expected_votes);
        if (q->n_nodes > 0)
                memcpy(ev->data, q->nodes, q->n_nodes * sizeof(uint32_t));
        ev->repl.kind = REPL_QUORUM;
        ev->repl.quorum = *q;
        ev->repl.quorum.nodes = (const uint32_t *)(const void *)ev->data;
        disk_watch_observe(e->watch, &ev->repl);
        engine_post(e, ev, false);
}

static void net_writable(void *ctx) {
        engine_post_call(ctx, effects_resend, NULL);
}

static void closed_call(struct engine *e, void *ctx) {
        (void)ctx;
        effects_drop_unsent(e);
}

static void net_closed(void *ctx, const char *reason) {
        struct engine *e = ctx;

        engine_trace(e, "disconnected from corosync: %s", reason);
        engine_post_call(e, closed_call, NULL);
        post_plain(e, REPL_CLOSED);
        disk_watch_observe(e->watch, &(struct repl_event){.kind = REPL_CLOSED});
        log_warning("disconnected from corosync: %s", reason); /* last: it may block */
}

struct net_handler engine_net_handler(struct engine *e) {
        return (struct net_handler){
                .deliver = net_deliver, .view = net_view, .quorum = net_quorum, .writable = net_writable, .closed = net_closed, .ctx = e};
}
