/* administrator.c: see administrator.h. */
#include "administrator.h"

#include "client.h"
#include "cluster.h"
#include "manual.h"
#include "nemesis.h"
#include "simnet.h"

#include <sys/stat.h>

#define POLL_US    (250 * SIM_MS)
#define SETTLE_US  (8 * SIM_S) /* for a ring, an expulsion and a round */
#define MOVE_TRIES 200u
#define ALL_IDLE   UINT32_MAX

enum work { WORK_DRAWN, WORK_NONE, WORK_HEARTBEAT, WORK_LONG };

/* One move of a story, and what the nodes that can write do after it. */
struct scene {
        bool (*make)(struct sim *s, struct node *hero); /* NULL: the end */
        enum work work;
};

struct administrator {
        struct manual *manual;
        uint32_t allowed;          /* bits of `moves` */
        struct node *forcing;      /* `force-quorum` runs there; NULL: nowhere */
        const struct scene *scene; /* the next one of a story; NULL: moves are drawn */
        struct node *hero;         /* of that story */
        enum work work;            /* after this move */
};

/* --- moves; each returns false if it does not apply */

static bool is_running(const struct node *x) {
        return x->up && !x->paused;
}

static bool is_member(const struct node *x) {
        return is_running(x) && !x->local_mode.on;
}

static bool shut_down(struct sim *s, struct node *x) {
        if (!x->powered || x->paused || x->local_mode.on)
                return false;
        node_shut_down(x, sim_chance(s, 50));
        return true;
}

static bool cut_power(struct sim *s, struct node *x) {
        if (x->local_mode.on || !nemesis_cut_power(s, x))
                return false;
        x->paused = false;
        return true;
}

static bool stop_daemon(struct sim *s, struct node *x) {
        (void)s;
        if (!is_member(x))
                return false;
        node_daemon_stop(x);
        return true;
}

static bool restart_daemon(struct sim *s, struct node *x) {
        if (!stop_daemon(s, x))
                return false;
        sim_probe(s, PROBE_DAEMON_RESTARTED);
        node_daemon_start(x);
        return true;
}

static bool restart_corosync(struct sim *s, struct node *x) {
        if (!is_member(x))
                return false;
        sim_trace(s, "node %u: corosync is restarted", x->i + 1);
        sim_probe(s, PROBE_COROSYNC_RESTARTED);
        simnet_corosync(s, x->i, false);
        simnet_corosync(s, x->i, true);
        simnet_join(s, x->i, (uint32_t)++x->pids);
        return true;
}

static bool reboot(struct sim *s, struct node *x) {
        if (!shut_down(s, x))
                return false;
        node_boot(x);
        return true;
}

static bool pause_daemon(struct sim *s, struct node *x) {
        (void)s;
        if (!is_member(x))
                return false;
        node_daemon_pause(x, true);
        return true;
}

static bool enter_local_mode(struct sim *s, struct node *x) {
        if (!s->cluster->has_witnesses || !x->powered || x->paused || !x->record)
                return false;
        sim_probe(s, PROBE_LOCAL_MODE);
        local_mode_enter(x);
        return true;
}

/* Ends whatever keeps the host from being a member. */
static bool bring_back(struct sim *s, struct node *x) {
        (void)s;
        if (is_member(x))
                return false;
        if (x->local_mode.on)
                local_mode_leave(x);
        if (!x->powered)
                node_boot(x);
        else if (!x->up)
                node_daemon_start(x);
        else
                node_daemon_pause(x, false);
        return true;
}

/* Without its quorum device, corosync may refuse to expect fewer votes. The command then forces
 * only its own daemon, and has to be run on the others too. */
static void force_once(struct sim *s, struct node *x) {
        const uint32_t ring = simnet_ring_nodes(s, x->i);

        cluster_force_quorum(x);
        for (struct node *other = s->nodes; other < s->nodes + s->n; other++)
                if (x->quorum.forced_alone && other != x && ring >> other->i & 1 &&
                    is_member(other))
                        cluster_force_quorum(other);
}

/* Such a node has to wait for its own disk. */
static bool is_expelled(const struct node *x) {
        struct repl_status status;

        repl_status(x->repl, &status);
        return strcmp(status.state, "expelled") == 0;
}

static bool force_quorum(struct sim *s, struct node *x) {
        if (!s->cluster->forces || !is_member(x) || x->primary || simnet_ring_nodes(s, x->i) == 0)
                return false;
        if (is_expelled(x))
                return false;
        sim_trace(s, "node %u: quorum is forced", x->i + 1);
        cluster_weaken(s, PROMISE_RECOVERABLE);
        s->administrator->forcing = x;
        return true;
}

static bool is_split(const struct sim *s) {
        for (unsigned i = 0; i < s->n; i++)
                if (s->cluster->side[i] != s->cluster->voter_side)
                        return true;
        return false;
}

static bool join_network(struct sim *s, struct node *x) {
        struct cluster *c = s->cluster;

        (void)x;
        if (!is_split(s))
                return false;
        sim_trace(s, "the network is whole");
        memset(c->side, 0, sizeof(c->side));
        c->voter_side = 0;
        simnet_partition(s, c->side);
        cluster_set_device(s, !c->device_down);
        return true;
}

/* Each of the others goes with x by that chance. The voter stays with the rest. */
static void cut_off_with(struct sim *s, struct node *x, unsigned percent) {
        struct cluster *c = s->cluster;

        if (c->two_node)
                cluster_weaken(s, PROMISE_RECOVERABLE);
        sim_trace(s, "node %u is cut off", x->i + 1);
        for (unsigned i = 0; i < s->n; i++)
                c->side[i] = i == x->i || (s->n > 2 && sim_chance(s, percent));
        simnet_partition(s, c->side);
        cluster_set_device(s, !c->device_down);
}

static bool split_network(struct sim *s, struct node *x) {
        cut_off_with(s, x, 20);
        return true;
}

/* At once, so that the others have no time to expel it. It then reads of no round without it. */
static bool pause_and_cut_off(struct sim *s, struct node *x) {
        return pause_daemon(s, x) && split_network(s, x);
}

static bool switch_voter(struct sim *s, struct node *x) {
        (void)x;
        if (s->cluster->device_votes == 0 || (!s->cluster->device_down && sim_chance(s, 70)))
                return false;
        sim_trace(s, "the voter is switched %s", s->cluster->device_down ? "on" : "off");
        cluster_set_device(s, s->cluster->device_down);
        return true;
}

static void ignore_result(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}

static bool edit_voter(struct sim *s, struct node *x) {
        const struct op_name name = {VOTER_DIRECTORY, strlen(VOTER_DIRECTORY)};
        struct op op = {.kind = OP_CREATE, .create = {INO_ROOT, name, S_IFDIR | 0755}};

        if (!s->cluster->edits_voter || !is_member(x) || !x->primary)
                return false;
        if (cluster_voter_is_host(x))
                op = (struct op){.kind = OP_RMDIR, .unlink = {INO_ROOT, name}};
        sim_trace(s, "node %u %s the voter's directory", x->i + 1,
                  op.kind == OP_CREATE ? "makes" : "removes");
        sim_probe(s, PROBE_VOTER_EDITED);
        driver_submit(x, &op, ignore_result, NULL, NULL);
        return true;
}

/* Each job of a slow disk takes up to that long. A node is overdue after 3 s. */
static bool change_disk(struct sim *s, struct node *x) {
        if (x->slow_disk_us > 0) {
                x->slow_disk_us = 0;
        } else {
                for (unsigned i = 0; i < s->n; i++)
                        s->nodes[i].slow_disk_us = 0;
                x->slow_disk_us = sim_between(s, SIM_S, 3 * SIM_S);
                s->faults[FAULT_SLOW_DISK]++;
        }
        sim_trace(s, "node %u: its disk is %s", x->i + 1, x->slow_disk_us > 0 ? "slow" : "fast");
        return true;
}

/* Each run has only some of the moves, so that it also makes long sequences of those. */
static const struct {
        bool (*make)(struct sim *s, struct node *x);
        unsigned weight, share_of_runs; /* both in percent */
} moves[] = {
        {bring_back, 100, 100},     {join_network, 30, 100}, {split_network, 60, 60},
        {shut_down, 40, 60},        {cut_power, 20, 30},     {stop_daemon, 20, 50},
        {restart_daemon, 20, 50},   {pause_daemon, 30, 50},  {pause_and_cut_off, 30, 40},
        {enter_local_mode, 20, 40}, {force_quorum, 80, 100}, {switch_voter, 20, 40},
        {edit_voter, 40, 100},      {change_disk, 20, 40},   {restart_corosync, 20, 40},
        {reboot, 20, 40},
};

/* --- stories: sequences that drawn moves would rarely make */

static bool cut_off(struct sim *s, struct node *x) {
        cut_off_with(s, x, 0);
        return true;
}

static bool shut_down_others(struct sim *s, struct node *x) {
        for (struct node *other = s->nodes; other < s->nodes + s->n; other++)
                if (other != x)
                        (void)shut_down(s, other); /* it may be off */
        return true;
}

static bool bring_back_others(struct sim *s, struct node *x) {
        for (struct node *other = s->nodes; other < s->nodes + s->n; other++)
                if (other != x)
                        (void)bring_back(s, other); /* it may be a member */
        return true;
}

static bool restart_either(struct sim *s, struct node *x) {
        return sim_chance(s, 50) ? restart_daemon(s, x) : restart_corosync(s, x);
}

static const struct scene stories[][10] = {
        /* The others have worked longer, and boot beside the forced host. */
        {{shut_down, WORK_LONG},
         {shut_down_others, WORK_NONE},
         {bring_back, WORK_NONE},
         {force_quorum, WORK_HEARTBEAT},
         {bring_back_others}},
        /* They find each other first. */
        {{shut_down, WORK_LONG},
         {shut_down_others, WORK_NONE},
         {cut_off, WORK_NONE},
         {bring_back, WORK_NONE},
         {force_quorum, WORK_HEARTBEAT},
         {restart_either, WORK_NONE},
         {bring_back_others, WORK_NONE},
         {join_network}},
        /* A host that is cut off is forced, restarts, and writes last. */
        {{cut_off},
         {force_quorum},
         {restart_either},
         {force_quorum, WORK_HEARTBEAT},
         {join_network}},
};

static void play_scene(struct sim *s) {
        struct administrator *a = s->administrator;

        (void)a->scene->make(s, a->hero); /* the story goes on even if this does not apply */
        a->work = a->scene->work;
        a->scene++;
        if (!a->scene->make)
                a->scene = NULL;
}

/* --- the cycle: a move, the verdict, work, and the end of that work */

static void settle(struct sim *s, void *object, uint64_t began);

static void draw_move(struct sim *s) {
        struct administrator *a = s->administrator;

        a->work = WORK_DRAWN;
        for (unsigned tries = 0; tries < MOVE_TRIES; tries++) {
                struct node *x = &s->nodes[sim_below(s, s->n)];
                const uint64_t k = sim_below(s, ARRAY_LEN(moves));
                if (a->allowed >> k & 1 && sim_chance(s, moves[k].weight) && moves[k].make(s, x))
                        break;
        }
}

static bool is_whole(const struct sim *s) {
        for (unsigned i = 0; i < s->n; i++)
                if (!is_member(&s->nodes[i]))
                        return false;
        return !is_split(s);
}

static void make_move(struct sim *s) {
        struct administrator *a = s->administrator;

        if (!a->scene && s->cluster->forces && is_whole(s) && sim_chance(s, 10)) {
                a->scene = stories[sim_below(s, ARRAY_LEN(stories))];
                a->hero = &s->nodes[sim_below(s, s->n)];
        }
        manual_move_begins(a->manual);
        if (a->scene)
                play_scene(s);
        else
                draw_move(s);
        manual_move_made(a->manual, a->forcing);
        sim_after(s, POLL_US, settle, NULL, s->now);
}

static bool has_requests(const struct sim *s) {
        for (unsigned i = 0; i < s->n; i++)
                if (is_running(&s->nodes[i]) && g_hash_table_size(s->nodes[i].requests) > 0)
                        return true;
        return false;
}

static void end_work(struct sim *s, void *object, uint64_t quiet_polls) {
        if (s->quiet_phase)
                return;
        s->cluster->idle = ALL_IDLE;
        if (has_requests(s))
                sim_after(s, POLL_US, end_work, object, 0);
        else if (quiet_polls < 2) /* all members learn what is acknowledged */
                sim_after(s, POLL_US, end_work, object, quiet_polls + 1);
        else
                make_move(s);
}

static void begin_work(struct sim *s) {
        static const uint64_t lengths_us[] = {0, 400 * SIM_MS, 400 * SIM_MS, 6 * SIM_S};
        const enum work work = s->administrator->work;
        uint64_t length_us = 0;

        manual_set_locks(s->administrator->manual, true);
        s->cluster->idle = work == WORK_NONE ? ALL_IDLE : 0;
        if (work == WORK_HEARTBEAT) {
                length_us = SIM_S;
        } else if (work == WORK_LONG) {
                length_us = 6 * SIM_S;
        } else if (work == WORK_DRAWN) {
                if (!sim_chance(s, 70))
                        s->cluster->idle = (uint32_t)sim_below(s, 1u << s->n);
                length_us = sim_below(s, lengths_us[sim_below(s, ARRAY_LEN(lengths_us))]);
        }
        sim_after(s, length_us, end_work, NULL, 0);
}

static void settle(struct sim *s, void *object, uint64_t began) {
        struct administrator *a = s->administrator;

        if (s->quiet_phase)
                return;
        if (a->forcing && !a->forcing->primary)
                force_once(s, a->forcing);
        if (s->now - began < SETTLE_US || !manual_is_settled(a->manual)) {
                sim_after(s, POLL_US, settle, object, began);
                return;
        }
        a->forcing = NULL;
        begin_work(s);
}

static bool is_miscounted(const struct node *x) {
        const struct quorum_verdict now = cluster_votes_now(x->sim, x->i);

        return now.has_witnesses && now.n_nodes == x->verdict.n_nodes &&
               !quorum_same_votes(&now, &x->verdict);
}

/* The profile counts its witnesses again when the tree or the group has changed. */
static void recount(struct sim *s, void *object, uint64_t value) {
        bool outdated = false;

        for (const struct node *x = s->nodes; x < s->nodes + s->n; x++)
                if (is_member(x) && is_miscounted(x))
                        outdated = true;
        if (outdated)
                simnet_tell_votes(s);
        if (s->quiet_phase)
                manual_set_locks(s->administrator->manual, false);
        sim_after(s, POLL_US, recount, object, value);
}

static void await_cluster(struct sim *s, void *object, uint64_t value) {
        for (unsigned i = 0; i < s->n; i++) {
                if (!node_synced(&s->nodes[i])) {
                        sim_after(s, POLL_US, await_cluster, object, value);
                        return;
                }
        }
        sim_after(s, SIM_S, end_work, NULL, 0);
}

struct administrator *administrator_start(struct sim *s) {
        struct administrator *a = NEW(struct administrator);

        a->manual = manual_new(s);
        for (size_t k = 0; k < ARRAY_LEN(moves); k++)
                if (sim_chance(s, moves[k].share_of_runs))
                        a->allowed |= 1u << k;
        clients_stop(s); /* they would go on with their calls during a move */
        sim_after(s, POLL_US, recount, NULL, 0);
        sim_after(s, POLL_US, await_cluster, NULL, 0);
        return a;
}

void administrator_end(struct sim *s) {
        for (unsigned i = 0; i < s->n; i++)
                if (s->nodes[i].local_mode.on)
                        local_mode_leave(&s->nodes[i]);
        (void)join_network(s, NULL); /* it may be whole */
}

void administrator_free(struct administrator *a) {
        if (a)
                free(a->manual);
        free(a);
}
