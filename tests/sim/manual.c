/* manual.c: see manual.h. */
#include "manual.h"

#include "cluster.h"
#include "history_private.h"
#include "simnet.h"
#include "takeovers.h"

#include <inttypes.h>

#define WRITABLE_WITHIN (90 * SIM_S)
#define SLACK_OPS       4u /* that a side can make between a move and the meeting */

/* A node's tree when the move was made. After a restart, it may not know all that was acknowledged.
 */
struct side {
        struct record *last;
        struct record *acknowledged, *known; /* the newest change of each kind; NULL: none */
        struct record *by_cluster;           /* the newest acknowledged one outside local mode */
        bool is_local;
};

struct probe_write {
        bool pending, succeeded;
};

struct manual {
        struct sim *sim;
        uint64_t moved_at;
        struct node *forced;
        uint32_t writers; /* the nodes that were primary when the move began, as bits */
        uint32_t paused;  /* likewise */
        uint64_t lives[SIM_NODES_MAX];
        struct side sides[SIM_NODES_MAX];
        struct probe_write probes[SIM_NODES_MAX];
};

struct manual *manual_new(struct sim *s) {
        struct manual *m = NEW(struct manual);

        m->sim = s;
        return m;
}

#define FOR_NODES(i, set)                                                                          \
        for (unsigned i = 0; i < SIM_NODES_MAX; i++)                                               \
                if ((set) >> i & 1)

/* The nodes of the ring whose daemons run as members. */
static uint32_t daemons_in(const struct sim *s, uint32_t ring) {
        uint32_t daemons = 0;

        FOR_NODES (i, ring)
                if (s->nodes[i].up && !s->nodes[i].paused && !s->nodes[i].local_mode.on)
                        daemons |= 1u << i;
        return daemons;
}

void manual_move_begins(struct manual *m) {
        const struct sim *s = m->sim;

        m->writers = m->paused = 0;
        FOR_NODES (i, cluster_all_nodes(s))
                if (s->nodes[i].paused)
                        m->paused |= 1u << i;
        FOR_NODES (i, daemons_in(s, cluster_all_nodes(s))) {
                if (s->nodes[i].primary)
                        m->writers |= 1u << i;
                m->lives[i] = s->nodes[i].life;
        }
}

static struct record *newest_acknowledged(struct record *r) {
        bool acknowledged = false;

        for (; r; r = r->parent) {
                acknowledged = acknowledged || r->acked;
                if (acknowledged && history_is_change(r))
                        return r;
        }
        return NULL;
}

void manual_move_made(struct manual *m, struct node *forced) {
        const struct sim *s = m->sim;

        m->moved_at = s->now;
        m->forced = forced;
        for (unsigned i = 0; i < s->n; i++) {
                const struct node *x = &s->nodes[i];
                m->sides[i] = (struct side){.last = x->record,
                                            .acknowledged = newest_acknowledged(x->record),
                                            .known = takeovers_known(x),
                                            .is_local = x->local_mode.has_changed_tree};
                m->sides[i].by_cluster = newest_acknowledged(
                        m->sides[i].is_local ? x->local_mode.before : x->record);
                m->probes[i].succeeded = false;
                if (x->life != m->lives[i])
                        m->writers &= ~(1u << i);
        }
}

/* --- who can write */

static bool has_quorum(const struct sim *s, uint32_t daemons, unsigned counted_by) {
        const struct quorum_verdict votes = cluster_votes_now(s, counted_by);

        return cluster_votes_of(s, daemons) + votes.device_votes >= votes.quorum_votes;
}

/* Those who could write go on while they have the votes, whoever has come or gone. */
static bool writers_go_on(const struct manual *m, uint32_t daemons) {
        const uint32_t writers = m->writers & daemons;

        if (m->sim->cluster->earlier_choice && writers != daemons)
                return false;
        FOR_NODES (i, writers)
                if (!has_quorum(m->sim, writers, i))
                        return false;
        return writers != 0;
}

/* Only the profile can force a quorum beside nodes without a daemon. Beside version 0.8.0, each
 * daemon has to be forced for that. */
static bool force_applies(const struct manual *m, uint32_t ring) {
        const struct cluster *c = m->sim->cluster;
        const uint32_t daemons = daemons_in(m->sim, ring);

        if (!m->forced || !(daemons >> m->forced->i & 1))
                return false;
        if (daemons == ring && !c->edits_voter)
                return true;
        return c->has_witnesses && (!c->earlier_choice || daemons == 1u << m->forced->i);
}

/* Why the daemons of this ring must become writable; NULL if the manual lets them wait. */
static const char *why_writable(const struct manual *m, uint32_t ring) {
        const struct sim *s = m->sim;
        const uint32_t daemons = daemons_in(s, ring);
        bool have_votes = true, remember = true;

        if (force_applies(m, ring))
                return "its quorum was forced";
        FOR_NODES (i, daemons) {
                if (!cluster_votes_now(s, i).quorate)
                        return NULL;
                have_votes = have_votes && has_quorum(s, daemons, i);
                remember = remember && !s->nodes[i].repl_config.forgetful;
        }
        if (writers_go_on(m, daemons))
                return "it could write before";
        if (!have_votes || !remember)
                return NULL;
        if (daemons == cluster_all_nodes(s))
                return "it has all hosts";
        if (cluster_is_majority(s, daemons))
                return "it has a majority";
        return NULL;
}

static void probe_answered(void *ctx, const struct op_result *result) {
        struct probe_write *probe = ctx;

        *probe = (struct probe_write){.succeeded = result->error == 0};
}

/* Tries an operation that changes nothing, and returns whether one has succeeded since the move. */
static bool has_written(struct manual *m, uint32_t daemons) {
        FOR_NODES (i, daemons)
                if (m->probes[i].succeeded)
                        return true;
        FOR_NODES (i, daemons) {
                struct node *x = &m->sim->nodes[i];
                if (!x->primary || m->probes[i].pending)
                        continue;
                m->probes[i].pending = true;
                driver_submit(x, &(struct op){.kind = OP_NOTHING}, probe_answered, &m->probes[i],
                              NULL);
                break;
        }
        return false;
}

static bool check_writable(struct manual *m, uint32_t ring) {
        struct sim *s = m->sim;
        const char *why = why_writable(m, ring);

        if (!why || has_written(m, daemons_in(s, ring)))
                return true;
        if (s->now - m->moved_at >= WRITABLE_WITHIN)
                sim_violation(s, VERDICT_LIVENESS, "writable",
                              "the ring of nodes %x does not write, although %s", ring, why);
        return false;
}

/* --- which tree survives */

static bool contains(struct record *history, const struct record *change) {
        return !change || history_ancestor(history, change->seq) == change;
}

/* The nodes whose acknowledged changes all are in the tree of node i. */
static uint32_t covered_by(const struct manual *m, uint32_t nodes, unsigned i) {
        uint32_t covered = 0;

        FOR_NODES (k, nodes)
                if (contains(m->sides[i].last, m->sides[k].acknowledged))
                        covered |= 1u << k;
        return covered;
}

/* Whether the nodes know enough of their acknowledged changes to compare their trees rightly. */
static bool all_know(const struct manual *m, uint32_t nodes) {
        FOR_NODES (i, nodes)
                FOR_NODES (k, nodes)
                        if (contains(m->sides[i].last, m->sides[k].known) !=
                            contains(m->sides[i].last, m->sides[k].acknowledged))
                                return false;
        return true;
}

/* The nodes that hold the same acknowledged changes as node i. */
static uint32_t side_of(const struct manual *m, uint32_t nodes, unsigned i) {
        uint32_t side = 0;

        FOR_NODES (k, nodes)
                if (covered_by(m, nodes, k) == covered_by(m, nodes, i))
                        side |= 1u << k;
        return side;
}

static uint32_t without_those_behind(const struct manual *m, uint32_t nodes) {
        uint32_t rest = nodes;

        FOR_NODES (i, nodes) {
                const uint32_t own = covered_by(m, nodes, i);
                FOR_NODES (k, nodes & ~side_of(m, nodes, i))
                        if ((own & ~covered_by(m, nodes, k)) == 0)
                                rest &= ~(1u << i);
        }
        return rest;
}

/* Whether the tree of node k has all that a cluster has written in that of node i, and more. */
static bool has_written_meanwhile(const struct manual *m, unsigned k, unsigned i) {
        return contains(m->sides[k].last, m->sides[i].by_cluster) &&
               !contains(m->sides[i].last, m->sides[k].by_cluster);
}

static uint32_t without_local_mode(const struct manual *m, uint32_t nodes, uint32_t candidates) {
        uint32_t rest = candidates;

        FOR_NODES (i, candidates)
                FOR_NODES (k, candidates)
                        if (m->sides[i].is_local && has_written_meanwhile(m, k, i))
                                rest &= ~side_of(m, nodes, i);
        return rest;
}

static uint64_t seq_of(const struct record *r) {
        return r ? r->seq : 0;
}

static uint32_t without_fewer_operations(const struct manual *m, uint32_t candidates) {
        uint32_t rest = candidates;

        FOR_NODES (i, candidates)
                if (m->sides[i].is_local) /* not all of its operations count */
                        return candidates;
        FOR_NODES (i, candidates)
                FOR_NODES (k, candidates)
                        if (seq_of(m->sides[i].last) + SLACK_OPS < seq_of(m->sides[k].acknowledged))
                                rest &= ~(1u << i);
        return rest;
}

/* The rule of docs/reference/faults.md, "Split clusters". More than one node may be right. */
static uint32_t expected_winners(const struct manual *m, uint32_t nodes, bool weak) {
        uint32_t winners = without_those_behind(m, nodes);

        if (weak && !m->sim->cluster->earlier_choice)
                return without_fewer_operations(m, without_local_mode(m, nodes, winners));
        if (!weak && !m->sim->cluster->forces && !m->sim->cluster->earlier_choice)
                return without_local_mode(m, nodes, winners);
        return winners;
}

/* A slow node may be expelled, so that the trees do not all meet in one round. */
static bool met_at_once(const struct sim *s, uint32_t daemons) {
        FOR_NODES (i, daemons)
                if (!node_synced(&s->nodes[i]) ||
                    (s->nodes[i].slow_disk_us > 0 && __builtin_popcount(daemons) > 2))
                        return false;
        return true;
}

static void check_tree(struct manual *m, uint32_t daemons) {
        struct sim *s = m->sim;
        const struct node *x = &s->nodes[__builtin_ctz(daemons)];

        if (daemons & m->paused) /* its tree has grown by what was waiting for it */
                return;
        if (!met_at_once(s, daemons) || !all_know(m, daemons))
                return;
        const uint32_t winners = expected_winners(m, daemons, cluster_is_weak(s, daemons));
        if (covered_by(m, daemons, (unsigned)__builtin_ctz(winners)) != daemons)
                sim_probe(s, PROBE_SIDES_MET);
        FOR_NODES (i, winners)
                if (contains(x->record, m->sides[i].acknowledged))
                        return;
        sim_violation(s, VERDICT_SAFETY, "surviving-tree",
                      "the nodes %x have met, and the tree of none of the nodes %x has survived",
                      daemons, winners);
}

/* The daemons of the ring whose lowest node is i; 0 if that is another. */
static uint32_t daemons_led_by(const struct sim *s, unsigned i) {
        const uint32_t ring = simnet_ring_nodes(s, i);

        return ring != 0 && (unsigned)__builtin_ctz(ring) == i ? daemons_in(s, ring) : 0;
}

bool manual_is_settled(struct manual *m) {
        struct sim *s = m->sim;
        bool settled = true;

        for (unsigned i = 0; i < s->n; i++) {
                const uint32_t ring = simnet_ring_nodes(s, i);
                if (s->nodes[i].powered && ring == 0)
                        settled = false;
                if (daemons_led_by(s, i) != 0 && !check_writable(m, ring))
                        settled = false;
        }
        for (unsigned i = 0; i < s->n && settled; i++)
                if (daemons_led_by(s, i) != 0)
                        check_tree(m, daemons_led_by(s, i));
        return settled;
}
