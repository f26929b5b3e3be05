/* hung_disk.c: see hung_disk.h. */
#include "hung_disk.h"

#include "client.h"

#include <inttypes.h>

#define WATCH_US (50 * SIM_MS)

static bool is_hung(const struct node *x) {
        return x->stuck_until > 0;
}

static void answered(void *ctx, const struct op_result *result) {
        struct node *x = ctx;

        if (result->error < 0 && !x->dying && !is_hung(x) && !x->sim->quiet_phase)
                sim_violation(x->sim, VERDICT_LIVENESS, "waiting",
                              "fsync on healthy node %u failed with %d", x->i + 1, result->error);
}

static void call_fsync(struct sim *s, void *object, uint64_t value) {
        struct fs_backend backend;

        (void)s;
        (void)value;
        driver_backend(object, &backend);
        backend.barrier(backend.ctx, (struct position){0}, false, answered, object);
}

static void keep_writing(struct sim *s, void *object, uint64_t large) {
        if (s->quiet_phase)
                return;
        if (large)
                clients_large(object);
        else
                clients_burst(object, 1);
        sim_after(s, SIM_S, keep_writing, object, large);
}

static void check_node(struct sim *s, struct node *x, uint64_t hung_at) {
        uint64_t timeout = x->repl_config.ack_timeout_ms * SIM_MS;
        g_autoptr(GList) requests = g_hash_table_get_values(x->requests);
        struct repl_status status;

        for (const GList *l = requests; l && !is_hung(x); l = l->next)
                if (s->now - ((const struct request *)l->data)->begun > 2 * timeout)
                        sim_violation(s, VERDICT_LIVENESS, "waiting",
                                      "healthy node %u has waited for two ack_timeouts", x->i + 1);
        repl_status(x->repl, &status);
        for (size_t i = 0; i < status.n_slow; i++)
                if (!is_hung(&s->nodes[status.slow[i].node - 1]))
                        sim_violation(s, VERDICT_SAFETY, "culprit",
                                      "node %u blames healthy node %u", x->i + 1,
                                      status.slow[i].node);
        for (size_t i = 0; i < status.n_members; i++) /* the debt may be a little older */
                if (status.members[i].expelled && s->now + WATCH_US < hung_at + timeout)
                        sim_violation(s, VERDICT_SAFETY, "culprit",
                                      "node %u was expelled after only %" PRIu64 " ms",
                                      status.members[i].node, (s->now - hung_at) / SIM_MS);
}

static void watch(struct sim *s, void *object, uint64_t hung_at) {
        if (s->quiet_phase)
                return;
        for (unsigned i = 0; i < s->n; i++)
                check_node(s, &s->nodes[i], hung_at);
        sim_after(s, WATCH_US, watch, object, hung_at);
}

/* The caller is often the last node, which is the last to speak. Others may write, also the hung
 * node itself. */
static void hang(struct sim *s, void *object, uint64_t value) {
        struct node *caller = &s->nodes[sim_chance(s, 50) ? s->n - 1 : sim_below(s, s->n)];
        struct node *hung = NULL;

        for (unsigned i = 0; i < s->n; i++)
                if (!s->nodes[i].primary) { /* a missing quorum notice delays the cluster's start */
                        sim_after(s, SIM_S, hang, object, value);
                        return;
                }
        for (uint64_t k = sim_between(s, 1, (s->n - 1) / 2); k > 0; k--) {
                hung = &s->nodes[(caller->i + 1 + sim_below(s, s->n - 1)) % s->n];
                hung->stuck_until = s->config.ticks * SIM_MS;
                s->faults[FAULT_STUCK_DISK]++;
        }
        if (sim_chance(s, 50))
                keep_writing(s, &s->nodes[sim_below(s, s->n)], false);
        if (sim_chance(s, 25))
                keep_writing(s, hung, true);
        clients_burst(caller, 1);
        sim_after(s, 100 * SIM_MS, call_fsync, caller, 0);
        watch(s, object, s->now);
}

static void stop_clients(struct sim *s, void *object, uint64_t value) {
        (void)object;
        (void)value;
        clients_stop(s);
}

void hung_disk_start(struct sim *s) {
        if (sim_chance(s, 70))
                sim_after(s, 3 * SIM_S, stop_clients, NULL, 0);
        sim_after(s, sim_between(s, 4 * SIM_S, 5 * SIM_S), hang, NULL, 0);
}
