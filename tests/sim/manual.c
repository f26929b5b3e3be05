/* manual.c: see manual.h. */
#include "manual.h"

#include "cluster.h"
#include "history_private.h"
#include "simnet.h"
#include "takeovers.h"

#include <inttypes.h>

#define WRITABLE_WITHIN (90 * SIM_S)
#define LOCK_INO        (UINT64_C(1) << 40) /* no file has it */
#define LOCK_OWNER      1u
#define SLACK_OPS       4u /* that a side can make between a move and the meeting */

/* A node's tree when the move was made. After a restart, it may not know all that was acknowledged.
 */
struct side {
        struct record *last;
        struct record *acknowledged, *known; /* the newest change of each kind; NULL: none */
        struct record *by_cluster;           /* the newest acknowledged one outside local mode */
        bool is_local;
        bool surely_runs, may_run;
        uint64_t takeovers, leaps;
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
        uint32_t holders; /* of the writers, those that held their lock */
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

/* --- each node holds a lock of its own, which no other node wants */

static struct lock_owner owner_of(const struct node *x) {
        return (struct lock_owner){x->i + 1, x->repl_config.incarnation, LOCK_OWNER};
}

static bool holds_lock(const struct node *x) {
        const struct lock_owner owner = owner_of(x);

        return locks_held(x->state->locks, LOCK_INO + x->i, &owner, true);
}

static void ignore_result(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}

void manual_set_locks(struct manual *m, bool held) {
        FOR_NODES (i, daemons_in(m->sim, cluster_all_nodes(m->sim))) {
                struct node *x = &m->sim->nodes[i];
                const struct op op = {.kind = held ? OP_LOCK : OP_UNLOCK,
                                      .lock = {.ino = LOCK_INO + i,
                                               .owner = LOCK_OWNER,
                                               .end = UINT64_MAX,
                                               .flags = LOCK_WHOLE}};
                if (x->primary && holds_lock(x) != held)
                        driver_submit(x, &op, ignore_result, NULL, NULL);
        }
}

void manual_move_begins(struct manual *m) {
        const struct sim *s = m->sim;

        m->writers = m->paused = m->holders = 0;
        FOR_NODES (i, cluster_all_nodes(s))
                if (s->nodes[i].paused)
                        m->paused |= 1u << i;
        FOR_NODES (i, daemons_in(s, cluster_all_nodes(s))) {
                if (s->nodes[i].primary)
                        m->writers |= 1u << i;
                if (s->nodes[i].primary && holds_lock(&s->nodes[i]))
                        m->holders |= 1u << i;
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
                                            .is_local = x->local_mode.has_changed_tree,
                                            .surely_runs = takeovers_surely_runs(x),
                                            .may_run = takeovers_may_run(x),
                                            .takeovers = x->takeovers,
                                            .leaps = x->leaps};
                m->sides[i].by_cluster = newest_acknowledged(
                        m->sides[i].is_local ? x->local_mode.before : x->record);
                m->probes[i].succeeded = false;
                if (x->life != m->lives[i] || !x->primary)
                        m->writers &= ~(1u << i);
        }
}

/* --- who can write */

static bool has_quorum(const struct sim *s, uint32_t daemons, unsigned counted_by) {
        const struct quorum_verdict votes = cluster_votes_now(s, counted_by);

        return cluster_votes_of(s, daemons) + votes.device_votes >= votes.quorum_votes;
}

static bool has_version_0_8(const struct cluster *c) {
        return c->earlier_choice && c->earlier_release == RELEASE_0_8;
}

/* Those who could write go on while they have the votes, whoever has come or gone. */
static bool writers_go_on(const struct manual *m, uint32_t daemons) {
        const uint32_t writers = m->writers & daemons;

        if (has_version_0_8(m->sim->cluster) && writers != daemons)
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
        return c->has_witnesses && (!has_version_0_8(c) || daemons == 1u << m->forced->i);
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

/* Whether the tree of node k has all that a cluster has written in that of node i, and more. */
static bool has_written_meanwhile(const struct manual *m, unsigned k, unsigned i) {
        return contains(m->sides[k].last, m->sides[i].by_cluster) &&
               !contains(m->sides[i].last, m->sides[k].by_cluster);
}

static uint64_t seq_of(const struct record *r) {
        return r ? r->seq : 0;
}

static unsigned count_running(const struct manual *m, uint32_t nodes, bool surely) {
        unsigned count = 0;

        FOR_NODES (i, nodes)
                if (surely ? m->sides[i].surely_runs : m->sides[i].may_run)
                        count++;
        return count;
}

/* The trees of `nodes` have met, and the acknowledged changes of `losers` are not in the result. */
struct meeting {
        uint32_t nodes, losers;
};

/* The operations of the longest tree that may be the one that has stayed. UINT64_MAX if one of them
 * comes from local mode, so that not all of its operations count. */
static uint64_t surviving_work(const struct manual *m, struct meeting met) {
        uint64_t most = 0;

        FOR_NODES (i, met.nodes & ~met.losers)
                most = MAX_OF(most, m->sides[i].is_local ? UINT64_MAX
                                                         : seq_of(m->sides[i].last) + SLACK_OPS);
        return most;
}

static bool has_lost_to_local_mode(const struct manual *m, struct meeting met, unsigned loser) {
        FOR_NODES (i, met.nodes & ~met.losers)
                if (m->sides[i].is_local && has_written_meanwhile(m, loser, i))
                        return true;
        return false;
}

/* What harm the tree of this loser would have spared; NULL: none. */
static const char *needless_harm(const struct manual *m, struct meeting met, unsigned loser) {
        const uint32_t instead = met.nodes & ~covered_by(m, met.nodes, loser);
        const unsigned hit = count_running(m, met.losers & ~instead, true);
        const unsigned spared = count_running(m, instead & ~met.losers, false);

        if ((instead & ~met.losers) == 0)
                return "nobody else would have lost anything";
        if (m->sim->cluster->earlier_choice)
                return NULL;
        if (hit > spared)
                return "fewer running nodes would have lost their changes";
        if (hit < spared)
                return NULL;
        if (has_lost_to_local_mode(m, met, loser))
                return "the other one was only edited in local mode";
        if (!m->sides[loser].is_local &&
            seq_of(m->sides[loser].acknowledged) > surviving_work(m, met))
                return "less work would have been lost";
        return NULL;
}

/* Whether the writers are one side that has changes of its own, and nobody else is running. */
static bool run_alone(const struct manual *m, uint32_t writers, uint32_t others) {
        if (count_running(m, others, false) > 0)
                return false;
        FOR_NODES (i, writers) {
                if (!m->sides[i].surely_runs || m->sim->nodes[i].slow_disk_us > 0 ||
                    m->sides[i].last != m->sides[__builtin_ctz(writers)].last)
                        return false;
                FOR_NODES (k, others)
                        if (contains(m->sides[k].last, m->sides[i].acknowledged))
                                return false;
        }
        return true;
}

static void check_undisturbed(const struct manual *m, struct meeting met) {
        struct sim *s = m->sim;
        const uint32_t writers = m->writers & met.nodes;

        if (s->cluster->earlier_choice || !run_alone(m, writers, met.nodes & ~writers))
                return;
        FOR_NODES (i, writers) {
                if (s->nodes[i].takeovers != m->sides[i].takeovers)
                        sim_violation(
                                s, VERDICT_SAFETY, "running",
                                "node %u takes another tree over, although only its side is running",
                                i + 1);
                /* The request layer does not know these locks, so it releases them at a leap. */
                if (s->nodes[i].leaps != m->sides[i].leaps)
                        continue;
                if (m->holders >> i & 1 && !holds_lock(&s->nodes[i]))
                        sim_violation(s, VERDICT_SAFETY, "running",
                                      "node %u loses its lock, although only its side is running",
                                      i + 1);
                if (met.losers != 0 && m->holders >> i & 1)
                        sim_probe(s, PROBE_RUNNING_STAYED);
        }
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
        struct meeting met = {.nodes = daemons};
        FOR_NODES (i, daemons)
                if (!contains(x->record, m->sides[i].acknowledged))
                        met.losers |= 1u << i;
        if (met.losers != 0)
                sim_probe(s, PROBE_SIDES_MET);
        check_undisturbed(m, met);
        FOR_NODES (i, met.losers) {
                const char *harm = needless_harm(m, met, i);
                if (harm)
                        sim_violation(
                                s, VERDICT_SAFETY, "surviving-tree",
                                "the nodes %x have met, and the tree of node %u is gone, although %s",
                                daemons, i + 1, harm);
        }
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
