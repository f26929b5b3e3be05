/* request.c: this node's own requests, from their number to their answer. They stand in order of number: applied ones, then those under
 * way, then those that wait. What is sent again goes in that order too and before anything new. */
#include "early.h"
#include "echo.h"
#include "member/stall.h"

#include <inttypes.h>

static void reply(struct repl *r, uint64_t token, const struct op_result *result, struct position pos) {
        if (token == REPL_TOKEN_OWN)
                return;
        struct repl_effect *e = repl_effect(r, EFFECT_REPLY);
        e->reply.token = token;
        e->reply.result = *result;
        e->reply.pos = pos;
}

void request_reply(struct repl *r, uint64_t token, int error) {
        struct op_result result = {.error = error};
        reply(r, token, &result, r->state->pos);
}

void request_reply_echo(struct repl *r, uint64_t token, bool by_datagrams) {
        struct op_result result = {.by_datagrams = by_datagrams};
        reply(r, token, &result, r->state->pos);
}

static void request_remove(struct repl *r, struct request *q) {
        *(q->prev ? &q->prev->next : &r->first) = q->next;
        *(q->next ? &q->next->prev : &r->last) = q->prev;
        if (r->next_send == q)
                r->next_send = q->next;
        if (r->next_apply == q)
                r->next_apply = q->next;
        if (q->fate == FATE_SENT || q->fate == FATE_APPLIED || q->sent > 0)
                r->window_used -= MIN_OF(r->window_used, (uint64_t)q->op->len);
        r->n_requests--;
        opbuf_unref(q->op);
        blob_unref(q->source);
        fence_unref(q->fence);
        free(q);
}

void request_complete(struct repl *r, struct request *q) {
        quorum_wait_check_result(r, q);
        reply(r, q->token, &q->result, q->pos);
        request_remove(r, q);
}

static void request_fail(struct repl *r, struct request *q, int error) {
        quorum_wait_check_failure(q, error);
        request_reply(r, q->token, error);
        request_remove(r, q);
}

void request_free_all(struct repl *r) {
        while (r->first)
                request_remove(r, r->first);
        order_queue_drop(&r->given_up);
        free(steal_pointer(&r->given_up.items));
}

static void log_kept(struct repl *r, size_t kept) {
        if (kept > 0)
                repl_log(r, 4, "requests with an unknown outcome that are not in the cluster's history, kept as conflicts: %zu", kept);
}

static void queue_given_up(struct repl *r, struct request *q) {
        order_queue(&r->given_up, q->number, r->state->pos.epoch, opbuf_ref(q->op));
        r->given_up.items[r->given_up.n - 1].applied_seq = r->state->pos.seq;
}

/* For its conflict record: what the others changed from the next epoch on is later than the request. */
static struct position position_of_loss(const struct repl *r, const struct late_op *x) {
        const struct position next = {x->epoch + 1, x->applied_seq};
        return position_cmp(next, r->state->pos) < 0 ? next : r->state->pos;
}

/* Its caller is told that nobody knows; it is never sent again. If a takeover has undone it, and saved nothing because it was going to be
 * sent again, its record does not wait for an epoch, which this daemon may never see. */
static void give_up(struct repl *r, struct request *q) {
        request_reply(r, q->token, -EIO);
        if (q->flags & SUBMIT_REPEATABLE) {
                request_remove(r, q);
                return;
        }
        if (q->fate == FATE_APPLIED && conflict_one(r, r->state, q->op, r->state->pos))
                log_kept(r, 1);
        else if (r->given_up.bytes + q->op->len <= REPL_CONFLICT_BYTES)
                queue_given_up(r, q);
        else
                repl_log(r, 4,
                         "request %" PRIu64 " has an unknown outcome and gets no conflict record if it is lost: too many are waiting for "
                         "an epoch",
                         q->number);
        request_remove(r, q);
}

/* The same while it is under way: it stays in its place, where it is looked for when it comes back. */
static void abandon(struct repl *r, struct request *q) {
        request_reply(r, q->token, -EIO);
        q->token = REPL_TOKEN_OWN;
        q->abandoned = true;
        q->withdrawn_at = 0;
        blob_unref(steal_pointer(&q->source)); /* its caller's */
}

/* What was given up and is not in the state of the adopted epoch is lost, unless nobody else adopts it. Other members that had applied it
 * cannot tell, once later requests of ours have passed it by. */
static void judge_given_up(struct repl *r) {
        struct op_queue lost = r->given_up;
        size_t kept = 0;
        r->given_up = (struct op_queue){0};
        for (size_t i = lost.at; i < lost.n; i++)
                kept += conflict_one(r, r->state, lost.items[i].op, position_of_loss(r, &lost.items[i]));
        order_queue_drop(&lost);
        free(lost.items);
        log_kept(r, kept);
}

uint64_t request_lowest(const struct repl *r) {
        uint64_t early = early_lowest(r);
        return r->first && (early == 0 || r->first->number < early) ? r->first->number : early;
}

bool request_waits(const struct repl *r, const struct op_origin *o) {
        if (o->node != r->config.node || o->incarnation != r->config.incarnation)
                return false;
        for (const struct request *q = r->first; q; q = q->next)
                if (q->number == o->number)
                        return true;
        return false;
}

void request_saved(struct repl *r, uint64_t number) {
        struct op_queue *q = &r->given_up;
        for (size_t i = q->at; i < q->n; i++) {
                if (q->items[i].seq != number)
                        continue;
                q->bytes -= q->items[i].op->len;
                opbuf_unref(q->items[i].op);
                memmove(&q->items[i], &q->items[i + 1], (--q->n - i) * sizeof(*q->items));
                return;
        }
}

/* An operation that a member of this round would not understand is never sent. True: it was answered and is gone. */
static bool refuse_unsupported(struct repl *r, struct request *q) {
        const struct opbuf *b = q->op;
        cleanup_free void *scratch = NULL;
        struct op op;
        if (r->choice.version >= FEATURE_LEVEL_NEWEST ||
            op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at, b->payload_len, &op, &scratch) < 0 ||
            MAX_OF(feature_level_needed(&op), feature_level_raised(&op)) <= r->choice.version)
                return false;
        request_fail(r, q, q->unsure ? -EIO : -EOPNOTSUPP);
        return true;
}

bool request_is_fenced(const struct repl *r, const struct request *q) {
        return q->sent == 0 && (fence_refuses(q->fence) || !fence_allows_epoch(q->fence, r->choice.epoch)) &&
               !repl_variant(VARIANT_UNFENCED);
}

/* One that was sent in an earlier round is not in this epoch's state, but other nodes may have applied it. */
void request_refuse_fenced(struct repl *r, struct request *q) {
        if ((q->flags & SUBMIT_RESUMABLE) && fence_refuses(q->fence) && !fence_is_closed(q->fence))
                q->unsure = false;
        if (q->unsure && !(q->flags & SUBMIT_REPEATABLE))
                (void)conflict_one(r, r->state, q->op, r->state->pos);
        int refusal = fence_refuses(q->fence) ? -ENOLCK : -ESTALE;
        request_fail(r, q, q->unsure ? -EIO : refusal);
}

static bool is_unlock(const void *head, size_t head_len) {
        cleanup_free void *scratch = NULL;
        struct op op;
        return op_decode(head, head_len, NULL, 0, &op, &scratch) == 0 && op.kind == OP_UNLOCK;
}

/* An unlock outlives a stall without its caller: this node may stay a member, and then nobody else would release the lock. */
static void detach_unlock(struct repl *r, struct request *q) {
        request_reply(r, q->token, -EIO);
        q->token = REPL_TOKEN_OWN;
        q->withdrawn_at = 0;
}

static bool is_refused(const struct repl *r, unsigned flags) {
        return r->refusing >= (flags & SUBMIT_PATIENT ? REFUSE_ALL : REFUSE_IMPATIENT);
}

/* --- events */
void request_submit(struct repl *r, const struct repl_event *ev) {
        bool stalled = stall_reason(r) && ev->request.token != REPL_TOKEN_OWN;
        bool unlock = stalled && ev->request.kind == REQUEST_OPERATION && is_unlock(ev->request.head, ev->request.head_len);
        bool refused = (stalled || (repl_phase(r) != PHASE_ACTIVE && is_refused(r, ev->request.flags))) && !unlock;
        if (refused || r->stopping || repl_phase(r) == PHASE_LEFT || r->n_requests + r->n_barriers + echoes_count(r) >= REPL_REQUESTS_MAX) {
                request_reply(r, ev->request.token, -EROFS);
                return;
        }
        if (ev->request.kind == REQUEST_BARRIER) {
                stable_request_barrier(r, ev);
                return;
        }
        if (ev->request.kind == REQUEST_ECHO) {
                echo_request(r, ev);
                return;
        }
        PRE(ev->request.head_len <= OP_HEAD_MAX && ev->request.payload.len <= OP_PAYLOAD_MAX);
        struct request *q = NEW(struct request);
        *q = (struct request){
                .prev = r->last,
                .token = ev->request.token,
                .number = r->next_number - 1, /* repl_next_origin gave it out just before */
                .fate = FATE_QUEUED,
                .flags = r->n_members > 1 ? ev->request.flags : ev->request.flags & (SUBMIT_REPEATABLE | SUBMIT_RESUMABLE | SUBMIT_PATIENT | SUBMIT_NO_KERNEL),
                .op = opbuf_new(ev->request.head, ev->request.head_len, ev->request.payload.data, ev->request.payload.len),
                .source = blob_ref(ev->request.payload.source),
                .fence = fence_ref(ev->request.fence),
                .since_ms = r->now,
        };
        PRE(!r->last || r->last->number < q->number);
        *(r->last ? &r->last->next : &r->first) = q;
        r->last = q;
        r->n_requests++;
        if (unlock)
                detach_unlock(r, q);
        if (repl_phase(r) != PHASE_ACTIVE || refuse_unsupported(r, q))
                return;
        if (!r->next_send)
                r->next_send = q;
        if (!r->next_apply)
                r->next_apply = q;
}

void request_withdraw(struct repl *r, uint64_t token) {
        for (struct request *q = r->first; q; q = q->next) {
                if (q->token != token)
                        continue;
                if (q->fate == FATE_QUEUED && q->sent == 0 && !q->unsure) { /* surely in nobody's history, and never will be */
                        request_fail(r, q, -EINTR);
                } else if (!q->withdrawn_at) {
                        q->withdrawn_at = MAX_OF(r->now, (uint64_t)1);
                        if (!r->withdrawn_at)
                                r->withdrawn_at = q->withdrawn_at;
                }
                return;
        }
        for (size_t i = 0; i < r->n_barriers; i++)
                if (r->barriers[i].token == token) {
                        request_reply(r, token, -EINTR);
                        memmove(&r->barriers[i], &r->barriers[i + 1], (--r->n_barriers - i) * sizeof(r->barriers[0]));
                        return;
                }
}

/* The operation goes on its way without its caller, who learns that its fate is not known. One that was handed over in part goes on until
 * it is complete: its pieces must follow each other. */
void request_withdrawn(struct repl *r) {
        uint64_t first = 0;
        for (struct request *q = r->first, *next; q; q = next) {
                next = q->next;
                if (!q->withdrawn_at)
                        continue;
                bool due = r->now - q->withdrawn_at >= REPL_WITHDRAWN_MS, partly = q->fate == FATE_QUEUED && q->sent > 0;
                if (due && !partly) {
                        q->fate == FATE_SENT ? abandon(r, q) : give_up(r, q);
                        continue;
                }
                if (due)
                        q->withdrawn_at = r->now; /* looked at again */
                if (!first || q->withdrawn_at < first)
                        first = q->withdrawn_at;
        }
        r->withdrawn_at = first;
}

/* --- rounds */
void request_round_ended(struct repl *r) {
        for (struct request *q = r->first, *next; q; q = next) {
                next = q->next;
                if (q->fate == FATE_SENT)
                        q->fate = FATE_UNKNOWN;
                q->early = false;
                q->sent = 0; /* one that was sent in part was delivered to nobody */
                if (q->abandoned)
                        give_up(r, q);
        }
        r->next_send = r->next_apply = NULL;
        r->window_used = 0;
}

void request_returned(struct repl *r, const struct wire_header *h) {
        if (h->type != WIRE_TRAFFIC && h->type != WIRE_PART)
                return;
        for (struct request *q = r->first; q; q = q->next)
                if (q->fate == FATE_UNKNOWN && q->instance == h->instance && q->round == h->round && q->first <= h->number &&
                    h->number <= q->last)
                        q->fate = FATE_QUEUED; /* it was not delivered in its round, so everybody drops it */
}

struct request *request_delivered(struct repl *r, const struct wire_op *op) {
        struct request *q = r->next_apply;
        if (!q || q->fate != FATE_SENT || q->op->head_len != op->head_len ||
            memcmp(q->op->bytes + q->op->head_at, op->head, op->head_len) != 0)
                return NULL;
        return q;
}

void request_applied(struct repl *r, struct request *q, const struct op_result *result) {
        q->fate = FATE_APPLIED;
        q->seq = r->state->pos.seq;
        q->pos = r->state->pos;
        q->result = *result;
        r->next_apply = q->next;
        if (q->abandoned)
                give_up(r, q);
}

/* The history `now` is taken over. What is not in it and would be sent again must not meet another file under the number of one that is
 * lost. */
void request_lost(struct repl *r, const struct state *now, uint64_t lost_ino) {
        struct tree_usage had;
        tree_usage(r->state->tree, &had);
        for (struct request *q = r->first, *next; q && lost_ino < had.next_ino; q = next) {
                struct op op;
                struct op_result result;
                void *scratch = NULL;
                const struct opbuf *b = q->op;
                next = q->next;
                if (sessions_find(now->sessions, r->config.node, r->config.incarnation, q->number, &result) != SESSION_NEW ||
                    op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at, b->payload_len, &op, &scratch) < 0)
                        continue;
                bool lost = op_names_number(&op, lost_ino, had.next_ino), surely = q->fate == FATE_QUEUED && !q->unsure;
                free(scratch);
                if (lost && !surely) {
                        give_up(r, q);
                } else if (lost) {
                        request_fail(r, q, -ESTALE);
                }
        }
}

/* The epoch is adopted: each request that waits is looked up. There: its recorded result, once stable. Not there: sent again. */
void request_adopted(struct repl *r) {
        judge_given_up(r);
        for (struct request *q = r->first, *next; q; q = next) {
                next = q->next;
                if (q->fate == FATE_QUEUED)
                        continue;
                enum session_verdict v = sessions_find(r->state->sessions, r->config.node, r->config.incarnation, q->number, &q->result);
                if (v == SESSION_KNOWN && !repl_variant(VARIANT_RESEND_BLIND)) {
                        q->fate = FATE_APPLIED;
                        q->pos = r->state->pos;
                        q->seq = r->state->pos.seq;
                        r->window_used += q->op->len;
                } else if (v == SESSION_NEW || repl_variant(VARIANT_RESEND_BLIND)) {
                        q->fate = FATE_QUEUED;
                        q->unsure = true;
                } else {
                        repl_log(r, 4, "the outcome of request %" PRIu64 " is unknown", q->number);
                        request_fail(r, q, -EIO);
                }
        }
        for (struct request *q = r->first, *next; q; q = next) {
                next = q->next;
                if (q->fate == FATE_QUEUED)
                        (void)refuse_unsupported(r, q); /* the members may be others now */
        }
        struct request *q = r->first;
        while (q && q->fate == FATE_APPLIED)
                q = q->next;
        r->next_send = r->next_apply = q;
}

void request_answer(struct repl *r) {
        bool first = true;
        for (struct request *q = r->first, *next; q && q->fate == FATE_APPLIED; q = next) {
                next = q->next;
                if (q->seq > r->stable && !(q->early && q->seq <= repl_me(r)->acked))
                        continue;
                if (first && r->n_members > 1)
                        batch_answering(&r->batch, r->n_requests, r->now);
                first = false;
                if (q->seq > r->stable)
                        early_answered(r, q);
                request_complete(r, q);
        }
}

/* --- refusing */

/* A stall may come while the round goes on. What was handed to the transport as a whole then keeps its place, and is applied like another
 * node's operation if it comes back. What was handed over in part is applied by nobody. */
void request_refuse(struct repl *r, enum refusal which, const char *why) {
        const bool stalled = which == REFUSE_STALLED;
        size_t unknown = 0;
        which = r->patient && !stalled ? MAX_OF(r->refusing, which) : REFUSE_ALL;
        if (repl_phase(r) != PHASE_ACTIVE)
                r->refusing = which;
        for (struct request *q = r->first, *next; q; q = next) {
                next = q->next;
                if (stalled ? q->token == REPL_TOKEN_OWN : !is_refused(r, q->flags))
                        continue;
                if (stalled && is_unlock(q->op->bytes + q->op->head_at, q->op->head_len)) {
                        detach_unlock(r, q);
                } else if (q->fate == FATE_QUEUED && !q->unsure) {
                        request_fail(r, q, -EROFS);
                } else {
                        unknown++;
                        if (stalled && q->fate == FATE_SENT)
                                abandon(r, q);
                        else
                                give_up(r, q);
                }
        }
        if (unknown > 0)
                repl_log(r, 4, "requests with an unknown outcome: %zu (%s)", unknown, why);
        stable_refuse_barriers(r, which, -EROFS);
        echoes_refuse(r, which);
}

/* A restarted corosync forms a ring of its own before it finds the other nodes, so that minority does not end the grace. */
void request_moved(struct repl *r, enum phase to) {
        if (to == PHASE_ACTIVE) {
                r->refusing = REFUSE_NONE;
                r->patient = true;
                r->link = LINK_KEPT;
        } else if (to == PHASE_LEFT || (to == PHASE_MINORITY && (r->link == LINK_KEPT || r->refusing))) {
                request_refuse(r, to == PHASE_LEFT || r->stopping ? REFUSE_ALL : REFUSE_IMPATIENT, r->reason);
        } else if (to == PHASE_OFFLINE && r->link == LINK_KEPT) {
                r->link = LINK_LOST;
        } else if (r->link == LINK_LOST) {
                r->link = LINK_RESTORED;
                if (r->config.grace_follows_ring && !r->stopping)
                        r->lost_at = r->now;
        }
}

/* From lost_at to the next refusal. A new corosync takes several pings to bring its links up, and a quorum that returns at the last moment
 * still needs a round. */
uint64_t request_grace_ms(const struct repl *r) {
        const uint64_t ms = r->config.read_only_grace_ms;
        if (!r->config.grace_follows_ring)
                return r->refusing ? MIN_OF(ms, (uint64_t)REPL_PATIENCE_MS) : ms;
        if (!r->refusing)
                return r->link == LINK_RESTORED ? 2 * ms : ms;
        return REPL_PATIENCE_MS + (repl_phase(r) == PHASE_MINORITY || repl_phase(r) == PHASE_OFFLINE ? 0 : ms);
}

void request_grace(struct repl *r) {
        while (repl_phase(r) != PHASE_ACTIVE && r->refusing != REFUSE_ALL && r->now - r->lost_at >= request_grace_ms(r))
                request_refuse(r, r->refusing ? REFUSE_ALL : REFUSE_IMPATIENT, r->reason);
}
