/* engine_latency.c: where the time goes on an operation's way through the cluster. The parts follow one another:
 *
 *   order        from handing a message to the transport to its delivery here: corosync's work (our own messages)
 *   apply        from that delivery until the operation is applied and in the log's buffer (everybody's operations)
 *   disk         until it is as durable as the sync level asks
 *   invalidate   until the kernel has been told; beside the disk
 *   acknowledge  from the end of both here until all members of the synced set have said the same (our own operations)
 *
 * And how far behind another node's clock is, from the times that its operations bear when they are applied here: the smallest of the last
 * ones, as each came late by its way and by the time that its writes were gathered; what is negative is surely ahead.
 *
 * Looks at the clock once per delivery and per operation. A standalone node has nothing of that and measures nothing. All of it is the
 * runner's own. Messages are told apart by their beginning, which has their number: one that a view change swallowed is passed over. */
#include "engine_internal.h"

#define SENT_MAX  128u  /* messages under way */
#define OPS_MAX   1024u /* operations looked after; a power of two */
#define NAME_SIZE 64u   /* of a message's beginning */
#define CLOCK_OPS 32u   /* of a node, looked at together */

struct engine_latency {
        struct {
                uint64_t name, ns;
        } sent[SENT_MAX];
        unsigned sent_at, sent_n;
        struct latency_op {
                uint64_t seq, token /* of our own; else 0 */, applied_ns, ready_ns; /* ready: written and told of, the later one so far */
                bool changed;
        } ops[OPS_MAX];
        uint64_t delivered_ns, written_seq, invalidated_seq;
        uint32_t delivered_node;
        struct latency_clock {
                int64_t behind_ms[CLOCK_OPS]; /* in turns */
                uint64_t n;
                _Atomic uint32_t node;       /* 0: not in use */
                _Atomic int64_t smallest_ms; /* read by whoever asks for the status */
        } clocks[REPL_MEMBERS_MAX];
        uint64_t view_lost_ns; /* 0: it was not */
        bool was_primary;
};

struct engine_latency *latency_new(void) {
        return NEW(struct engine_latency);
}

void latency_free(struct engine_latency *l) {
        free(l);
}

static void add(struct engine *e, enum histogram_id id, uint64_t from_ns, uint64_t to_ns) {
        if (to_ns >= from_ns) /* of two threads: the clock is the same, but who looked first may be told last */
                histogram_add(&e->config.metrics->histograms[id], to_ns - from_ns);
}

static uint64_t name_of(const void *data, size_t len) {
        return hash128_of(data, MIN_OF(len, (size_t)NAME_SIZE)).lo;
}

void latency_sent(struct engine *e, const void *data, size_t len) {
        struct engine_latency *l = e->latency;

        if (!l)
                return;
        if (l->sent_n == SENT_MAX) {
                l->sent_at++;
                l->sent_n--;
        }
        unsigned i = (l->sent_at + l->sent_n++) % SENT_MAX;
        l->sent[i].name = name_of(data, len);
        l->sent[i].ns = env_monotonic_ns(e->config.env);
}

static void came_back(struct engine *e, uint64_t name, uint64_t ns) {
        struct engine_latency *l = e->latency;

        for (unsigned k = 0; k < l->sent_n; k++) {
                unsigned i = (l->sent_at + k) % SENT_MAX;
                if (l->sent[i].name != name)
                        continue;
                add(e, HISTOGRAM_REPLICATION_ORDER, l->sent[i].ns, ns);
                l->sent_at = i + 1;
                l->sent_n -= k + 1;
                return;
        }
}

void latency_event(struct engine *e, const struct repl_event *ev, uint64_t came_ns) {
        struct engine_latency *l = e->latency;

        if (!l)
                return;
        l->delivered_ns = came_ns; /* 0: what is applied by it was delivered some time ago */
        l->delivered_node = came_ns ? ev->deliver.sender.node : 0;
        if (came_ns && l->delivered_node == e->node && l->sent_n > 0)
                came_back(e, name_of(ev->deliver.data, ev->deliver.len), came_ns);
}

/* Of those that came straight from the node that made them; others may be old. */
static void compare_clocks(struct engine *e, const struct op *op) {
        struct engine_latency *l = e->latency;
        struct latency_clock *c = NULL;
        int64_t sec, smallest = INT64_MAX;
        uint32_t nsec;

        if (op->origin.node == e->node || op->origin.node != l->delivered_node || op->time.sec == 0)
                return;
        for (size_t i = 0; i < ARRAY_LEN(l->clocks) && !c; i++)
                if (atomic_load(&l->clocks[i].node) == op->origin.node || atomic_load(&l->clocks[i].node) == 0)
                        c = &l->clocks[i];
        if (!c)
                return;
        e->config.env->realtime(e->config.env->ctx, &sec, &nsec);
        c->behind_ms[c->n++ % CLOCK_OPS] = (sec - op->time.sec) * 1000 + ((int64_t)nsec - (int64_t)op->time.nsec) / 1000000;
        for (size_t i = 0; i < MIN_OF(c->n, (uint64_t)CLOCK_OPS); i++)
                smallest = MIN_OF(smallest, c->behind_ms[i]);
        atomic_store(&c->smallest_ms, smallest);
        atomic_store(&c->node, op->origin.node);
}

bool engine_clock_behind(const struct engine *e, uint32_t node, int64_t *ret_ms) {
        const struct engine_latency *l = e->latency;

        for (size_t i = 0; l && i < ARRAY_LEN(l->clocks); i++)
                if (atomic_load((_Atomic uint32_t *)(uintptr_t)&l->clocks[i].node) == node) {
                        *ret_ms = atomic_load((_Atomic int64_t *)(uintptr_t)&l->clocks[i].smallest_ms);
                        return true;
                }
        return false;
}

enum arrival latency_arrival(const struct engine *e, const struct op *op) {
        if (!e->latency)
                return ARRIVAL_OWN;
        return !e->latency->was_primary ? ARRIVAL_FETCHED : op->origin.node == e->node ? ARRIVAL_OWN : ARRIVAL_REMOTE;
}

void latency_applied(struct engine *e, const struct repl_effect *f) {
        struct engine_latency *l = e->latency;

        if (!l)
                return;
        uint64_t now = env_monotonic_ns(e->config.env);
        if (l->delivered_ns > 0)
                add(e, HISTOGRAM_REPLICATION_APPLY, l->delivered_ns, now);
        compare_clocks(e, f->commit.op);
        l->ops[f->commit.pos.seq % OPS_MAX] = (struct latency_op){.seq = f->commit.pos.seq,
                                                                  .applied_ns = now,
                                                                  .ready_ns = now,
                                                                  .changed = f->commit.changes->n > 0,
                                                                  .token = f->commit.local ? f->commit.token : 0};
}

/* From *seq on, which becomes `to`. */
static void reached(struct engine *e, uint64_t *seq, uint64_t to, enum histogram_id id) {
        struct engine_latency *l = e->latency;

        if (to > *seq + OPS_MAX)
                *seq = to - OPS_MAX;
        while (*seq < to) {
                struct latency_op *op = &l->ops[++*seq % OPS_MAX];
                if (op->seq != *seq || (id == HISTOGRAM_REPLICATION_INVALIDATE && !op->changed))
                        continue;
                add(e, id, op->applied_ns, e->now_ns);
                op->ready_ns = MAX_OF(op->ready_ns, e->now_ns);
        }
}

void latency_written(struct engine *e, uint64_t seq) {
        if (e->latency)
                reached(e, &e->latency->written_seq, seq, HISTOGRAM_REPLICATION_DISK);
}

void latency_invalidated(struct engine *e, uint64_t seq) {
        if (e->latency)
                reached(e, &e->latency->invalidated_seq, seq, HISTOGRAM_REPLICATION_INVALIDATE);
}

void latency_stable(struct engine *e, const struct repl_effect *f) {
        struct engine_latency *l = e->latency;
        const struct latency_op *op = l ? &l->ops[f->reply.pos.seq % OPS_MAX] : NULL;

        if (op && op->token == f->reply.token)
                add(e, HISTOGRAM_REPLICATION_ACKNOWLEDGE, op->ready_ns, e->now_ns);
}

void latency_role(struct engine *e, bool primary) {
        struct engine_latency *l = e->latency;

        if (!l)
                return;
        if (primary && l->view_lost_ns > 0)
                add(e, HISTOGRAM_VIEW_CHANGE, l->view_lost_ns, e->now_ns);
        if (primary) {
                l->view_lost_ns = 0;
                l->written_seq = l->invalidated_seq = atomic_load(&e->appended_seq); /* it may be another history, and a shorter one */
        }
        if (!primary && l->was_primary)
                l->view_lost_ns = e->now_ns;
        l->was_primary = primary;
}
