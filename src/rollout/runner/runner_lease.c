/* runner_lease.c: see runner_private.h. The turn is a lease, which is renewed while steps run. */
#include "runner_private.h"

/* Only a node with targets can go back. It waits for an answer, reloads, and rejoins. */
static uint64_t lease_ms(const struct runner *r) {
        const uint64_t patience_ms = r->sight->patience_ms;

        return r->sight->clustered && r->definition->n_targets > 0
                       ? patience_ms + r->definition->timeout_ms + patience_ms
                       : patience_ms;
}

bool runner_take_turn(struct runner *r) {
        r->ttl_ms = lease_ms(r);
        r->renewed_ms = runner_now(r);
        r->has_turn = r->host->take_turn(r->ctx, r->ttl_ms);
        return r->has_turn;
}

void runner_release_turn(struct runner *r) {
        if (r->has_turn)
                r->host->release_turn(r->ctx);
        r->has_turn = false;
}

bool runner_confirm_turn(struct runner *r) {
        const uint64_t sent = runner_now(r);
        const enum renewal answer = r->has_turn ? r->host->renew_turn(r->ctx) : RENEWAL_LOST;

        if (answer == RENEWAL_DONE)
                r->renewed_ms = sent;
        if (answer == RENEWAL_LOST || runner_now(r) - r->renewed_ms >= r->ttl_ms)
                runner_release_turn(r);
        return answer == RENEWAL_DONE && r->has_turn;
}

/* A missing quorum alone does not end the turn, until it has lasted. */
bool runner_holds_turn(const struct runner *r) {
        return r->has_turn && runner_now(r) - r->renewed_ms < r->sight->patience_ms;
}

bool runner_keep_turn(struct runner *r) {
        if (r->has_turn && runner_now(r) - r->renewed_ms >= r->sight->patience_ms / 3)
                (void)runner_confirm_turn(r);
        return runner_holds_turn(r);
}
