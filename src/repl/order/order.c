/* order.c: operations in the order in which they are delivered: pieces put together, positions counted, applied by those who hold the
 * state, kept for later by a newcomer. One operation is applied per step. */
#include "direct.h"
#include "early.h"
#include "member/debt.h"
#include "member/election.h"
#include "machine.h"
#include "rise.h"

#include "core/op_traits.h"
#include "base/array.h"
#include <inttypes.h>

/* --- operations as they travel */
static struct opbuf *opbuf_alloc(size_t len) {
        struct opbuf *b = xmalloc(sizeof(*b) + len);
        *b = (struct opbuf){.refs = 1, .len = len};
        return b;
}

struct opbuf *opbuf_new(const void *head, size_t head_len, const void *payload, size_t payload_len) {
        uint8_t before[VARINT_MAX], between[VARINT_MAX];
        size_t n_before = varint_put(before, head_len), n_between = varint_put(between, payload_len);
        struct opbuf *b = opbuf_alloc(n_before + head_len + n_between + payload_len);
        b->head_at = n_before;
        b->head_len = head_len;
        b->payload_at = n_before + head_len + n_between;
        b->payload_len = payload_len;
        memcpy(b->bytes, before, n_before);
        memcpy(b->bytes + b->head_at, head, head_len);
        memcpy(b->bytes + b->head_at + head_len, between, n_between);
        if (payload_len > 0)
                memcpy(b->bytes + b->payload_at, payload, payload_len);
        return b;
}

struct opbuf *opbuf_ref(struct opbuf *b) {
        if (b)
                b->refs++;
        return b;
}

void opbuf_unref(struct opbuf *b) {
        if (b && --b->refs == 0)
                free(b);
}

/* --- one operation that was delivered */
static bool ends_our_wait(const struct repl *r) {
        for (size_t i = 0; i < r->changes.n_locks; i++)
                if (r->changes.locks[i].node == r->config.node && r->changes.locks[i].incarnation == r->config.incarnation)
                        return true;
        return false;
}

static bool is_unhurried(const struct repl *r) {
        return r->work_traffic && r->work_unhurried;
}

static void conclude(struct repl *r, const struct op *op, struct opbuf *b, const struct op_result *result, struct request *q,
                     bool names_lock) {
        bool changed = r->changes.n > 0;
        struct repl_effect *e = repl_effect(r, EFFECT_COMMIT);
        e->commit.pos = r->state->pos;
        e->commit.op = op;
        e->commit.head = b->bytes + b->head_at;
        e->commit.head_len = b->head_len;
        e->commit.changes = &r->changes;
        e->commit.result = *result;
        bool local = q && q->token != REPL_TOKEN_OWN;
        e->commit.local = local;
        e->commit.from_kernel = local && !(q->flags & SUBMIT_NO_KERNEL) && !op_kind_has(op->kind, OP_SKIPS_KERNEL) && !op_breaks_lock(op);
        e->commit.token = local ? q->token : 0;
        if (changed) {
                struct repl_effect commit = *e;
                *repl_effect(r, EFFECT_INVALIDATE) = commit;
                r->effects[r->n_effects - 1].kind = EFFECT_INVALIDATE;
        }
        /* Our own operations are waited for here alone; but one may end a wait for a lock elsewhere. Another member's message is
         * acknowledged as a whole, and after its barrier if it ends in one. */
        bool ends_message = !r->work_traffic || (dec_left(&r->work) == 0 && !r->work_synced);
        bool lock_directory = names_lock || early_took_lock(&r->changes);
        bool awaited = !q && (is_unhurried(r) ? lock_directory : ends_message);
        enum urgency urgency = awaited || r->changes.n_locks > 0 ? URGENCY_NOW : is_unhurried(r) ? URGENCY_BATCH : URGENCY_IDLE;
        if (q && lock_directory)
                q->early = false;
        if (r->changes.n_locks > 0)
                direct_awaited_by_any(r);
        if (op->kind == OP_LEASE_TAKE && result->error == 0)
                election_leased(r->election, result->ino);
        stable_push(r, b, changed, ends_our_wait(r), urgency, state_digest(r->state));
        donor_applied(r);
        if (op_is_lock(op->kind))
                holders_changed(r);
        if (q)
                request_applied(r, q, result);
        stable_update(r);
}

/* Applies the operation in b at the next position. q: our own request, or NULL. */
static void apply_one(struct repl *r, struct opbuf *b, uint64_t epoch, struct request *q) {
        struct op *op = repl_scrap(r, sizeof(*op));
        void *scratch = NULL;
        errint_t err = op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at, b->payload_len, op, &scratch);
        repl_free_later(r, scratch);
        repl_hold(r, opbuf_ref(b));
        if (q)
                op->payload.source = q->source;
        struct op_result result = {0};
        bool names_lock = err == 0 && (q ? q->early : is_unhurried(r)) && early_names_lock(r->state->tree, op);
        if (err == 0)
                err = state_apply(r->state, epoch, op, b->bytes + b->head_at, b->head_len, &r->changes, &result);
        if (err < 0) { /* others may have been able to: this node cannot follow them any more */
                repl_log(r, 3, "operation at %" PRIu64 " cannot be applied: %s", r->state->pos.seq + 1,
                         err == -ENOMEM ? "out of memory" : "not an operation");
                repl_fail(r, "an operation could not be applied");
                return;
        }
        conclude(r, op, b, &result, q, names_lock);
}

void order_apply(struct repl *r, const struct wire_op *op, struct opbuf *kept, uint64_t epoch, bool own) {
        struct request *q = own ? request_delivered(r, op) : NULL;
        CLEANUP(opbuf_unrefp) struct opbuf *b = opbuf_ref(kept);
        if (own && !q && !rise_is_own(r, op)) {
                repl_fail(r, "received an operation in this node's name that it did not send");
                return;
        }
        if (q) {
                opbuf_unref(b);
                b = opbuf_ref(q->op); /* the very bytes: no copy of what was delivered */
        }
        if (!b)
                b = opbuf_new(op->head, op->head_len, op->payload, op->payload_len);
        apply_one(r, b, epoch, q);
}

/* --- queues. A newcomer keeps what is delivered while it catches up; bounded: what no longer fits comes from the donor's log. */
void order_queue(struct op_queue *q, uint64_t seq, uint64_t epoch, struct opbuf *op) {
        if (q->n == q->cap && q->at > 0) {
                memmove(q->items, q->items + q->at, (q->n - q->at) * sizeof(*q->items));
                q->n -= q->at;
                q->at = 0;
        }
        ARRAY_GROW(q->items, q->n, q->cap, 64);
        q->items[q->n++] = (struct late_op){.seq = seq, .epoch = epoch, .op = op};
        q->bytes += op->len;
}

static void queue_pop(struct op_queue *q) {
        q->bytes -= q->items[q->at].op->len;
        opbuf_unref(q->items[q->at++].op);
}

void order_queue_drop(struct op_queue *q) {
        while (q->at < q->n)
                queue_pop(q);
        q->at = q->n = 0;
}

static void late_push(struct repl *r, const struct wire_op *op, struct opbuf *kept) {
        struct opbuf *b = kept ? opbuf_ref(kept) : opbuf_new(op->head, op->head_len, op->payload, op->payload_len);
        order_queue(&r->late, r->delivered_seq, r->choice.epoch, b);
        for (uint64_t most = catchup_keeps(r, b->len); r->late.bytes > most;)
                queue_pop(&r->late);
}

/* The next operation of a queue; false: none is left. */
static bool queue_apply(struct repl *r, struct op_queue *q) {
        while (q->at < q->n && q->items[q->at].seq <= r->state->pos.seq)
                queue_pop(q);
        if (q->at == q->n)
                return false;
        PRE(q->items[q->at].seq == r->state->pos.seq + 1);
        apply_one(r, q->items[q->at].op, q->items[q->at].epoch, NULL);
        queue_pop(q);
        return q->at < q->n && repl_phase(r) != PHASE_LEFT;
}

static void deliver_op(struct repl *r, size_t from, const struct wire_op *op, struct opbuf *kept) {
        direct_awaited_by(r, from, ++r->delivered_seq);
        if (repl_applies(r)) {
                PRE(r->state->pos.seq + 1 == r->delivered_seq || repl_variant(VARIANT_OLD_EPOCH) ||
                    repl_variant(VARIANT_ADOPT_BEFORE_CAUGHT_UP) || repl_variant(VARIANT_EXPEL_WITHOUT_ROUND));
                order_apply(r, op, kept, r->choice.epoch, from == r->self);
        } else if (repl_phase(r) == PHASE_CATCHUP) {
                late_push(r, op, kept);
        }
}

/* --- messages */
static bool of_epoch(const struct repl *r, uint64_t epoch, size_t from) {
        if (repl_variant(VARIANT_OLD_EPOCH))
                return r->epoch_active;
        return r->epoch_active && epoch == r->choice.epoch && r->members[from].synced;
}

static void deliver_barrier(struct repl *r, size_t from, uint64_t seq) {
        if (!repl_in_s(r))
                return;
        direct_awaited_by(r, from, seq);
        if (from == r->self)
                stable_own_barrier(r);
        else if (!repl_variant(VARIANT_FSYNC_ORIGIN))
                stable_foreign_barrier(r, seq);
}

void order_traffic(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len) {
        struct wire_traffic t;
        struct dec d;
        (void)h;
        dec_init(&d, body, len);
        if (wire_traffic_decode(&d, &t) < 0 || !of_epoch(r, t.epoch, from))
                return;
        if (t.flags & TRAFFIC_ACK)
                stable_ack(r, from, &t);
        r->work_synced = t.flags & TRAFFIC_BARRIER && t.barrier == TRAFFIC_BARRIER_HERE;
        if (t.flags & TRAFFIC_BARRIER && !r->work_synced && from != r->self)
                deliver_barrier(r, from, t.barrier);
        if (dec_left(&d) == 0) {
                if (r->work_synced)
                        deliver_barrier(r, from, r->state->pos.seq);
                return;
        }
        r->work = d;
        r->work_unhurried = t.flags & TRAFFIC_UNHURRIED;
        r->work_member = from;
        r->work_traffic = true;
        order_more(r);
}

void order_more(struct repl *r) {
        if (r->work_traffic) {
                struct wire_op op;
                if (wire_op_decode(&r->work, &op)) {
                        deliver_op(r, r->work_member, &op, NULL);
                } else {
                        repl_log(r, 3, "node %u sent a malformed list of operations", r->members[r->work_member].id.node);
                        r->work_traffic = false;
                }
                if (dec_left(&r->work) > 0)
                        return;
                if (r->work_traffic && r->work_synced)
                        deliver_barrier(r, r->work_member, r->state->pos.seq);
                r->work_traffic = false;
                return;
        }
        bool *work = r->work_replay ? &r->work_replay : &r->work_late;
        *work = queue_apply(r, r->work_replay ? &r->replay : &r->late);
        if (!*work && repl_phase(r) == PHASE_CATCHUP)
                catchup_replayed(r);
}

void order_reset_part(struct member *m) {
        opbuf_unref(m->part);
        m->part = NULL;
        m->part_total = m->part_cap = 0;
}

/* Room grows with what has come, never with what was announced. */
static void part_grow(struct member *m, size_t need) {
        if (need <= m->part_cap)
                return;
        size_t cap = MIN_OF((size_t)m->part_total, MAX_OF(2 * need, (size_t)(256 * KIB)));
        PRE(cap >= need && (!m->part || m->part->refs == 1));
        struct opbuf *b = xrealloc(m->part, sizeof(*b) + cap);
        if (!m->part)
                *b = (struct opbuf){.refs = 1};
        m->part = b;
        m->part_cap = (uint32_t)cap;
}

static bool part_finish(struct opbuf *b, struct wire_op *op) {
        struct dec d;
        dec_init(&d, b->bytes, b->len);
        if (!wire_op_decode(&d, op) || (dec_left(&d) != 0 && !repl_variant(VARIANT_MIXED_PARTS)))
                return false;
        b->head_at = (size_t)(op->head - b->bytes);
        b->head_len = op->head_len;
        b->payload_at = op->payload_len ? (size_t)(op->payload - b->bytes) : b->len;
        b->payload_len = op->payload_len;
        return true;
}

void order_part(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len) {
        struct member *m = &r->members[from];
        struct wire_part p;
        (void)h;
        if (wire_part_decode(body, len, &p) < 0 || !of_epoch(r, p.epoch, from))
                return;
        debt_piece(r, from, p.offset == 0);
        if (from == r->self) { /* we have the whole already: it counts when its last piece has come */
                if (p.offset + p.len == p.total && r->next_apply && r->next_apply->op->len == p.total) {
                        const struct opbuf *b = r->next_apply->op;
                        struct wire_op own = {b->bytes + b->head_at, b->bytes + b->payload_at, b->head_len, b->payload_len};
                        deliver_op(r, from, &own, NULL);
                }
                return;
        }
        size_t have = m->part ? m->part->len : 0;
        if (p.offset == 0)
                order_reset_part(m);
        else if (p.offset != have || p.total != m->part_total) {
                repl_log(r, 3, "node %u sent a fragment out of sequence", m->id.node);
                order_reset_part(m);
                return;
        }
        m->part_total = p.total;
        part_grow(m, p.offset + p.len);
        memcpy(m->part->bytes + p.offset, p.data, p.len);
        m->part->len = p.offset + p.len;
        if (m->part->len < p.total)
                return;
        CLEANUP(opbuf_unrefp) struct opbuf *whole = steal_pointer(&m->part);
        m->part_total = m->part_cap = 0;
        struct wire_op op;
        if (part_finish(whole, &op))
                deliver_op(r, from, &op, whole);
        else
                repl_log(r, 3, "node %u sent fragments that do not form an operation", m->id.node);
}
