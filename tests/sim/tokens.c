/* tokens.c: see tokens.h. */
#include "tokens.h"

#include "cluster.h"

#include <inttypes.h>

#define TTL_MS 300u

struct learned {
        uint64_t token;
        uint64_t life; /* of the daemon; a later one may have lost its note */
};

struct tokens {
        struct learned learned[SIM_NODES_MAX];
        unsigned leases;
};

struct attempt {
        struct node *x;
        uint64_t life, epoch;
        uint64_t learned, token;
};

static uint64_t highest_learned(const struct node *x) {
        const struct sim *s = x->sim;
        struct repl_status status;
        uint64_t highest = 0;

        repl_status(x->repl, &status);
        for (size_t k = 0; k < status.n_members; k++) {
                const unsigned i = status.members[k].node - 1;
                const struct learned *l = &s->tokens->learned[i];
                if (status.members[k].synced && l->life == s->nodes[i].life &&
                    s->nodes[i].epoch == x->epoch)
                        highest = MAX_OF(highest, l->token);
        }
        return highest;
}

static bool has_succeeded(const struct attempt *a, const struct op_result *result) {
        return result->error == 0 && !a->x->dying && a->x->life == a->life &&
               a->x->epoch == a->epoch;
}

static void flushed(void *ctx, const struct op_result *result) {
        cleanup_free struct attempt *a = ctx;

        if (!has_succeeded(a, result))
                return;
        struct sim *s = a->x->sim;
        if (a->token <= a->learned && !s->cluster->earlier_choice) /* those nodes do not leap */
                sim_violation(s, VERDICT_SAFETY, "token",
                              "node %u grants the token %" PRIu64 " after %" PRIu64, a->x->i + 1,
                              a->token, a->learned);
        s->tokens->learned[a->x->i] = (struct learned){a->token, a->life};
}

static void taken(void *ctx, const struct op_result *result) {
        cleanup_free struct attempt *a = ctx;

        if (!has_succeeded(a, result))
                return;
        struct node *x = a->x;
        a->token = result->ino;
        driver_barrier(x, flushed, steal_pointer(&a));
}

static void take(struct node *x) {
        g_autofree char *name = g_strdup_printf("token%u", x->sim->tokens->leases++);
        const struct op op = {
                .kind = OP_LEASE_TAKE,
                .lease_take = {.name = {name, strlen(name)}, .owner = 1, .ttl_ms = TTL_MS}};
        struct attempt *a = NEW(struct attempt);

        *a = (struct attempt){x, x->life, x->epoch, .learned = highest_learned(x)};
        driver_submit(x, &op, taken, a, nullptr);
}

static void wake(struct sim *s, void *object, uint64_t unused) {
        struct node *x = object;

        if (s->quiet_phase)
                return;
        if (x->up && x->primary && !x->paused && !x->stalled && !x->local_mode.on &&
            !cluster_node_idles(x))
                take(x);
        sim_after(s, sim_between(s, 100, s->n * 200 * SIM_MS), wake, x, unused);
}

struct tokens *tokens_start(struct sim *s) {
        for (unsigned i = 0; i < s->n; i++)
                sim_after(s, SIM_MS, wake, &s->nodes[i], 0);
        return NEW(struct tokens);
}
