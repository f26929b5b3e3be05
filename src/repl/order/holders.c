/* holders.c: locks of members that are gone, and leases whose time has passed. Both end by operations, which a member proposes by itself:
 * for a member that is gone the lowest of S, once the view change that excluded it is over; for a lease the member whose it is, or the
 * lowest. The time of a lease is counted on each member from where it applied the operation that took or kept the lease: later than where
 * its holder began to count, who sent that. An eighth is added, for clocks that run at different paces. */
#include "machine.h"
#include "base/array.h"

#include <inttypes.h>

struct heard { /* of a lease with a time to live */
        uint64_t token, kept;
        uint64_t end; /* now, when its time will have passed */
        bool seen;
};

static bool is_alive(const struct repl *r, uint32_t node, uint64_t incarnation) {
        if (node == r->config.node && incarnation == r->config.incarnation)
                return true;
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].in_round && r->members[i].id.node == node && r->members[i].incarnation == incarnation)
                        return r->members[i].synced || !repl_variant(VARIANT_LOCK_RELEASED_TOO_EARLY);
        return false;
}

static bool is_synced(const struct repl *r, uint32_t node, uint64_t incarnation) {
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].synced && r->members[i].id.node == node && r->members[i].incarnation == incarnation)
                        return true;
        return node == r->config.node && incarnation == r->config.incarnation;
}

static bool is_lowest(const struct repl *r) {
        for (size_t i = 0; i < r->self; i++)
                if (r->members[i].synced)
                        return false;
        return true;
}

static void propose(struct repl *r, struct op *op) {
        CLEANUP(enc_done) struct enc e;
        op->origin = repl_next_origin(r);
        enc_init(&e, OP_HEAD_MAX);
        errint_t error = op_encode_head(op, &e);
        POST(error == 0);
        struct repl_event ev = {.kind = REPL_REQUEST,
                                .request = {.kind = REQUEST_OPERATION, .token = REPL_TOKEN_OWN, .head = e.data, .head_len = e.len}};
        request_submit(r, &ev);
}

static bool propose_gone(void *ctx, uint32_t node, uint64_t incarnation) {
        struct repl *r = ctx;
        if (is_alive(r, node, incarnation) || (r->absent_until && !view_has_node(r, node)))
                return true;
        struct op op = {.kind = OP_MEMBER_GONE, .member_gone = {.node = node, .incarnation = incarnation, .epoch = r->choice.epoch}};
        repl_log(r, 6, "node %u left the cluster; its locks are released", node);
        propose(r, &op);
        return true;
}

/* --- leases */
static bool hear(void *ctx, const struct lock_info *info) {
        struct repl *r = ctx;
        if (info->ttl_ms == 0)
                return true;
        struct heard *h = NULL;
        for (size_t i = 0; i < r->n_heard && !h; i++)
                if (r->heard[i].token == info->seq)
                        h = &r->heard[i];
        if (!h) {
                ARRAY_GROW(r->heard, r->n_heard, r->cap_heard, 8);
                h = &r->heard[r->n_heard++];
                *h = (struct heard){.token = info->seq};
        }
        if (h->kept != info->kept) {
                h->kept = info->kept;
                h->end = r->now + info->ttl_ms + info->ttl_ms / 8 + 1;
        }
        h->seen = true;
        return true;
}

/* After operations on locks, and when a state was taken over. */
void holders_changed(struct repl *r) {
        size_t kept = 0;
        locks_each_lease(r->state->locks, hear, r);
        r->lease_at = 0;
        for (size_t i = 0; i < r->n_heard; i++) {
                struct heard h = r->heard[i];
                if (!h.seen)
                        continue;
                h.seen = false;
                r->heard[kept++] = h;
                if (!r->lease_at || h.end < r->lease_at)
                        r->lease_at = h.end;
        }
        r->n_heard = kept;
}

static bool expire(void *ctx, const struct lock_info *info) {
        struct repl *r = ctx;
        bool ours = info->owner.node == r->config.node && info->owner.incarnation == r->config.incarnation;
        bool theirs = !ours && is_synced(r, info->owner.node, info->owner.incarnation);
        if (info->ttl_ms == 0 || theirs || (!ours && !is_lowest(r)))
                return true;
        for (size_t i = 0; i < r->n_heard; i++) {
                struct heard *h = &r->heard[i];
                if (h->token != info->seq || h->end > r->now)
                        continue;
                struct op op = {.kind = OP_LEASE_DROP,
                                .lease_drop = {.name = {info->name, strlen(info->name)}, .token = h->token, .kept = h->kept}};
                propose(r, &op);
        }
        return true;
}

struct holder_search {
        const struct repl *repl;
        bool found;
};

static bool find_absent(void *ctx, uint32_t node, uint64_t incarnation) {
        struct holder_search *search = ctx;

        (void)incarnation;
        search->found = !view_has_node(search->repl, node);
        return !search->found;
}

static bool has_absent_holder(const struct repl *r) {
        struct holder_search search = {.repl = r};

        locks_each_member(r->state->locks, find_absent, &search);
        return search.found;
}

static void release_gone(struct repl *r) {
        if (r->absent_until <= r->now || !has_absent_holder(r))
                r->absent_until = 0;
        if (is_lowest(r))
                locks_each_member(r->state->locks, propose_gone, r);
}

/* The timer. What is proposed and not yet applied, or somebody else's, is looked at again later. */
void holders_check(struct repl *r) {
        if (repl_phase(r) == PHASE_ACTIVE && r->absent_until && r->absent_until <= r->now)
                release_gone(r);
        if (!r->lease_at || r->lease_at > r->now)
                return;
        if (repl_phase(r) == PHASE_ACTIVE)
                locks_each_lease(r->state->locks, expire, r);
        r->lease_at = r->now + MAX_OF(repl_ack_timeout(r) / 4, (uint64_t)1);
}

/* When corosync is restarted everywhere, the last node to lose it may have applied operations that no other one has. It then catches up
 * by difference, and could not tell who has had its locks. So they stay until it is back, at most for as long as its holders' writes
 * wait. */
void holders_active(struct repl *r, bool reconnected) {
        if (reconnected)
                r->absent_until = r->now + MAX_OF((uint64_t)REPL_PATIENCE_MS, r->config.read_only_grace_ms);
        holders_changed(r);
        release_gone(r);
        holders_check(r);
}
