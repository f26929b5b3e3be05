/* doctor_ring.c: does corosync's ring make progress, and if not, which link is to blame? */
#include "base/proc.h"
#include "common/profile_host.h"
#include "doctor.h"
#include "observe/absent_vote.h"
#include "observe/overview.h"
#include "ring_suspect.h"

#include <inttypes.h>
#include <string.h>

#define LINK_REMEDY                                                                                \
        "compare the MTU of all interfaces and switch ports on that link (ping -M do -s SIZE); check routes, firewalls and packet loss"
#define ASK_OTHERS "run `coterie doctor` on the other nodes too; "

/* A ring also stalls if a link between those fails, which this node cannot see. */
static bool has_two_other_nodes(const struct doctor *d) {
        return json_array_size(json_object_get(d->status, "members")) +
                       json_array_size(json_object_get(d->status, "offline")) >
               2;
}

static bool is_stopped_corosync(pid_t pid) {
        return doctor_is_corosync(pid) && g_ascii_toupper(proc_peek(pid).state) == 'T';
}

/* A sound corosync does not answer either while it looks for a ring. */
static void report_silent(struct doctor *d, bool stalled) {
        const char *cause = "it finds no stable ring, or hangs";
        const char *remedy = ASK_OTHERS "check the links and their MTU, or restart corosync";

        if (proc_any(0, is_stopped_corosync)) {
                cause = "it is stopped";
                remedy = "resume it with kill -CONT";
        } else if (has_two_other_nodes(d)) {
                cause = "it finds no stable ring, as when a link between any two nodes fails, or it hangs";
        }
        found(d, LEVEL_FAULT, "ring", remedy, "%scorosync has not responded for %d s: %s",
              stalled ? "stalled: " : "", RING_ANSWER_MS / 1000, cause);
}

static void report_unread(struct doctor *d, errint_t error, bool stalled) {
        if (error == -ETIMEDOUT)
                report_silent(d, stalled);
        else if (stalled)
                found(d, LEVEL_FAULT, "ring", "run `coterie doctor` as root to see the likely link",
                      "stalled; cannot read corosync's statistics: %s", strerror(-error));
        else
                found(d, LEVEL_UNSEEN, "ring", "", "cannot read corosync's statistics: %s",
                      strerror(-error));
}

static void report_links(struct doctor *d, const struct ring_stats *stats, bool stalled) {
        g_autofree char *link = NULL;
        enum link_symptom symptom = ring_suspect(stats, &link);
        /* After one such period, corosync should have formed a new ring, if only with itself. */
        bool tokenless = stats->token_age_ms > 2 * (stats->token_timeout_ms + stats->consensus_ms);
        const bool has_others = has_two_other_nodes(d);
        const char *remedy = has_others ? ASK_OTHERS LINK_REMEDY : LINK_REMEDY;
        const char *or_other = has_others && symptom < LINK_SMALL_MTU
                                       ? ", or a link between other nodes has failed"
                                       : "";

        if (tokenless || (stalled && stats->token_age_ms > stats->token_timeout_ms))
                found(d, LEVEL_FAULT, "ring", remedy,
                      "stalled: corosync has had no token for %" PRIu64 " s; likely cause: %s%s",
                      stats->token_age_ms / 1000, link, or_other);
        else if (stalled)
                found(d, LEVEL_FAULT, "ring", remedy, "stalled; likely cause: %s%s", link,
                      or_other);
        else if (2 * stats->token_age_ms > stats->token_timeout_ms)
                found(d, LEVEL_ADVICE, "ring", "run `coterie doctor` again in a few seconds",
                      "corosync has had no token for %" PRIu64 " ms", stats->token_age_ms);
        else if (symptom == LINK_DOWN && json_array_size(json_object_get(d->status, "offline")) > 0)
                found(d, LEVEL_ADVICE, "ring",
                      "start corosync there; if it runs, check the network", "%s", link);
        else if (symptom >= LINK_SMALL_MTU) /* the lesser ones may lie far in the past */
                found(d, LEVEL_ADVICE, "ring", LINK_REMEDY, "%s", link);
        else
                found(d, LEVEL_OK, "ring", "", "the token is circulating");
}

/* Each offline node, with the cause as far as this node's links tell it. stats may be NULL. */
static void report_offline(struct doctor *d, const struct ring_stats *stats) {
        const json_t *nodes = json_object_get(d->status, "offline");

        for (size_t i = 0; i < json_array_size(nodes); i++) {
                const json_t *node = json_array_get(nodes, i);
                uint64_t id = cli_number(node, "node");
                const char *cause = "";
                const char *remedy = "run `coterie doctor` there";
                g_autofree char *start =
                        g_strdup_printf("start %s there, or run `coterie doctor` there",
                                        remedies_for(d->cli->run_dir)->daemon);
                g_autofree char *both = absent_vote_remedies(d->cli, d->status, node);
                if (cli_flag(node, "stepped_out")) /* the check "slow" names it */
                        continue;
                if (absent_vote_is_voter(node)) {
                        found(d, LEVEL_OK, "members", "",
                              "node %" PRIu64 " (%s) has never had the tree, and needs no daemon%s",
                              id, cli_text(node, "name"), absent_vote_finding(node));
                        continue;
                }
                for (size_t j = 0; stats && j < stats->n_peers; j++) {
                        if (stats->peers[j].node != id)
                                continue;
                        if (stats->peers[j].connected) {
                                cause = ": its corosync answers, but its coteried has not joined";
                                remedy = start;
                                break;
                        }
                        cause = ": its corosync cannot be reached";
                        remedy = "start the machine or its corosync, or check the network";
                }
                if (cli_flag(node, "new_pmxcfs")) {
                        cause = ": it is " NEW_NODE_FINDING;
                        remedy = NEW_NODE_REMEDY;
                }
                if (both)
                        remedy = both;
                found(d, LEVEL_ADVICE, "members", remedy, "node %" PRIu64 " (%s) is offline%s%s",
                      id, cli_text(node, "name"), cause, absent_vote_finding(node));
        }
}

/* A node's failure takes token plus consensus to notice. It should not count as a stall. */
static void check_stall_timeout(struct doctor *d) {
        const json_t *c = cluster_of(d);
        uint64_t timeout_ms = cli_number(c, "stall_timeout_ms");
        uint64_t failover_ms = cli_number(c, "token_ms") + cli_number(c, "consensus_ms");

        if (timeout_ms > 0 && timeout_ms <= failover_ms)
                found(d, LEVEL_ADVICE, "time-outs", "raise stall_timeout, or lower the token",
                      "stall_timeout is %" PRIu64 " ms, token and consensus take %" PRIu64
                      " ms: calls fail whenever a node dies",
                      timeout_ms, failover_ms);
}

static void check_direct_port(struct doctor *d) {
        const json_t *members = json_object_get(d->status, "members"), *m;
        const char *problem = cli_text(cluster_of(d), "direct_problem");

        if (problem[0])
                found(d, LEVEL_FAULT, "direct port", "", "direct_port is refused: %s", problem);
        for (size_t i = 0; !problem[0] && (m = json_array_get(members, i)); i++)
                if (strcmp(cli_text(m, "path"), "blocked") == 0)
                        found(d, LEVEL_ADVICE, "direct port",
                              "open direct_port in the firewalls of both nodes, or reload corosync after a new key; run `coterie doctor` there",
                              "the path to node %" PRIu64 " (%s) is blocked: UDP port %" PRIu64
                              " does not answer, so acknowledgements take the ring",
                              cli_number(m, "node"), cli_text(m, "name"),
                              cli_number(m, "direct_port"));
}

void check_ring(struct doctor *d) {
        bool stalled = cli_flag(d->status, "stalled");

        if (!cli_flag(cluster_of(d), "connected"))
                return; /* check_corosync() reports that */
        cleanup_free struct ring_stats *stats = NEW(struct ring_stats);
        errint_t error = ring_stats_read(stats);
        if (error < 0)
                report_unread(d, error, stalled);
        else
                report_links(d, stats, stalled);
        d->ring_moves =
                error == 0 && !stalled && 2 * stats->token_age_ms <= stats->token_timeout_ms;
        report_offline(d, error < 0 ? NULL : stats);
        check_stall_timeout(d);
        check_direct_port(d);
}
