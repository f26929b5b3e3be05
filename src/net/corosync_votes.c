/* corosync_votes.c: see corosync_votes.h. The rules are those of votequorum(5). */
#include "corosync_votes.h"

#include "base/log.h"
#include <string.h>

static const char overridden[] = "forced quorum: the votes needed are not a majority of all votes";

/* The configured votes of the nodes outside the ring. */
static uint64_t absent_votes(const struct votes *v) {
        uint64_t votes = 0;

        for (size_t i = 0; i < v->nodelist->n; i++)
                if (!net_ids_has(&v->ring, v->nodelist->node[i].id))
                        votes += v->nodelist->node[i].votes;
        return votes;
}

/* Why two quorums need not share a node, or "" if they always do. */
static const char *weak_reason_of(const struct votes *v, const struct votequorum_info *info,
                                  bool lowered) {
        const uint32_t flags = info->flags;
        /* A device that was removed from corosync.conf while it ran stays registered. */
        const bool has_device =
                flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED &&
                (info->qdevice_votes > 0 || flags & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS);

        if (flags & VOTEQUORUM_INFO_TWONODE)
                return "two_node: each node has a quorum by itself";
        if (flags & VOTEQUORUM_INFO_LAST_MAN_STANDING)
                return "last_man_standing: expected votes shrink with the members";
        if (flags & VOTEQUORUM_INFO_ALLOW_DOWNSCALE)
                return "allow_downscale: expected votes shrink when nodes leave";
        if (lowered)
                return overridden;
        if (v->device_configured || has_device)
                return "quorum device: one node and the device form a quorum";
        if (flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER)
                return "auto_tie_breaker: half of the nodes can be a quorum";
        return "";
}

static errint_t read_info(const struct votes *v, uint32_t node, struct votequorum_info *ret) {
        cs_error_t code = votequorum_getinfo(v->handle, node, ret);

        if (code == CS_ERR_BAD_HANDLE || code == CS_ERR_LIBRARY)
                return -ENOTCONN;
        return code == CS_OK ? 0 : -EAGAIN;
}

/* Counts the votes of the notice's ring; votequorum's own total may be that of a newer one.
 * ret_settled is false if votequorum has moved on, in which case another notice follows. */
static errint_t count(struct votes *v, struct net_quorum *ret, bool *ret_settled) {
        struct net_quorum q = v->verdict;
        struct votequorum_info info = {0};
        uint32_t present = 0, synced = 0;
        bool foreign_votes = false;
        errint_t error = 0;

        for (size_t i = 0; i < q.n_nodes && error == 0; i++) {
                error = read_info(v, q.nodes[i], &info);
                present += info.node_votes;
                if (net_ids_has(&v->witnesses.synced, q.nodes[i]))
                        synced += info.node_votes;
                if (q.nodes[i] != v->self && net_ids_has(&v->witnesses.foreign, q.nodes[i]))
                        foreign_votes |= info.node_votes > 0;
        }
        if (error == 0)
                error = read_info(v, v->self, &info);
        if (error < 0)
                return error;
        q.expected_votes = info.highest_expected;
        q.node_votes = info.node_votes;
        q.quorum_votes = info.quorum;
        q.device_votes = info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE ? info.qdevice_votes : 0;
        q.total_votes = present + q.device_votes;

        uint64_t all = absent_votes(v) + present + info.qdevice_votes;
        q.two_node = info.flags & VOTEQUORUM_INFO_TWONODE;
        q.lowered = !q.two_node && 2 * (uint64_t)info.quorum <= all;
        q.weak_reason = weak_reason_of(v, &info, q.lowered);
        if (foreign_votes && !q.weak_reason[0])
                q.weak_reason = "new node: it votes, but does not have the tree";
        q.weak = q.weak_reason[0] != '\0';
        witnesses_count(&v->witnesses, v->nodelist, v->self, &q);
        if (v->witnesses.synced.n > 0 && synced + q.device_votes >= q.quorum_votes)
                v->all_witness = false;
        if (v->all_witness) {
                q.device_votes = q.total_votes - q.node_votes;
                q.weak = q.lowered = true;
                q.weak_reason = overridden;
        }

        /* An outdated flag must not make too few votes look sufficient. */
        bool fewer_suffice = info.flags & (VOTEQUORUM_INFO_AUTO_TIE_BREAKER |
                                           VOTEQUORUM_INFO_QDEVICE_MASTER_WINS);
        bool quorate_now = info.flags & VOTEQUORUM_INFO_QUORATE;
        q.quorate = v->notice_quorate && (q.total_votes >= q.quorum_votes || fewer_suffice);

        *ret_settled = q.total_votes == info.total_votes && q.quorate == quorate_now;
        if (v->forced) {
                q.quorate = q.weak = q.lowered = true;
                q.quorum_votes = q.expected_votes = q.total_votes;
                q.weak_reason = weak_reason_of(v, &info, true);
        }
        *ret = q;
        return 0;
}

static void end_force_if_any_left(struct votes *v, const struct net_ids *before,
                                  const struct net_ids *now) {
        for (size_t i = 0; i < before->n; i++)
                if (!net_ids_has(now, before->id[i]))
                        v->all_witness = false;
}

bool votes_notice(struct votes *v, struct net_ring ring, bool quorate, const uint32_t *nodes,
                  size_t n_nodes) {
        struct net_ids now = {.n = MIN_OF(n_nodes, ARRAY_LEN(now.id))};
        const bool new_ring = ring.node != v->verdict.ring.node || ring.seq != v->verdict.ring.seq;

        for (size_t i = 0; i < now.n; i++)
                now.id[i] = nodes[i];
        v->settled = false;
        if (quorate || new_ring)
                v->forced = false;
        if (new_ring)
                end_force_if_any_left(v, &v->ring, &now);
        v->ring = now;
        v->notice_quorate = quorate;
        v->verdict = (struct net_quorum){
                .ring = ring, .nodes = v->ring.id, .n_nodes = v->ring.n, .weak_reason = ""};
        v->withheld = count(v, &v->verdict, &v->settled) < 0 && quorate;
        return !v->withheld;
}

static bool same_verdict(const struct net_quorum *a, const struct net_quorum *b) {
        return a->quorate == b->quorate && a->expected_votes == b->expected_votes &&
               a->total_votes == b->total_votes && a->node_votes == b->node_votes &&
               a->quorum_votes == b->quorum_votes && a->device_votes == b->device_votes &&
               a->weak == b->weak && a->has_witnesses == b->has_witnesses &&
               a->partner == b->partner && a->lowered == b->lowered &&
               strcmp(a->weak_reason, b->weak_reason) == 0;
}

int votes_recount(struct votes *v) {
        struct net_quorum q;

        v->settled = false;
        if (v->verdict.n_nodes == 0)
                return 0;
        errint_t error = count(v, &q, &v->settled);
        if (error < 0)
                return error == -EAGAIN ? 0 : error;
        if (!v->withheld && (!v->settled || same_verdict(&q, &v->verdict)))
                return 0;
        v->verdict = q;
        v->withheld = false;
        return 1;
}

bool votes_are_steady(const struct votes *v) {
        return v->settled && v->verdict.quorate && !v->verdict.weak_reason[0];
}

bool votes_are_overridden(const struct votes *v) {
        return v->verdict.weak_reason == overridden;
}

bool votes_have_changed(const struct votes *v) {
        const struct net_quorum *q = &v->verdict;
        struct votequorum_info info = {0};

        return votequorum_getinfo(v->handle, v->self, &info) != CS_OK ||
               info.node_votes != q->node_votes || info.total_votes != q->total_votes ||
               info.quorum != q->quorum_votes || info.highest_expected != q->expected_votes ||
               weak_reason_of(v, &info, false)[0] != '\0';
}

bool votes_check_device(const struct votes *v, struct net_node *node) {
        const bool before = node->lacks_device_vote;
        struct votequorum_info info = {0};

        if (v->device_configured && read_info(v, node->id, &info) < 0)
                return false;
        node->lacks_device_vote = info.node_state == VOTEQUORUM_NODESTATE_MEMBER &&
                                  !(info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE);
        return node->lacks_device_vote != before;
}

static uint32_t missing_device_votes(const struct votes *v) {
        struct votequorum_info info = {0};

        if (v->verdict.device_votes > 0 || votequorum_getinfo(v->handle, v->self, &info) != CS_OK)
                return 0;
        return MAX_OF(info.qdevice_votes, (unsigned)v->device_configured);
}

void votes_group_changed(struct votes *v, const struct net_member *members, size_t n) {
        struct net_ids now = {.n = MIN_OF(n, ARRAY_LEN(now.id))};

        for (size_t i = 0; i < now.n; i++)
                now.id[i] = members[i].node;
        if (v->all_witness)
                v->settled = false; /* so they are counted again */
        end_force_if_any_left(v, &v->daemons, &now);
        v->daemons = now;
}

void votes_force_witnesses(struct votes *v) {
        const struct net_quorum *q = &v->verdict;

        if (q->quorate && q->has_witnesses && !v->all_witness) {
                log_warning("forcing a quorum with the votes of the nodes whose daemons are down");
                v->all_witness = true;
                v->settled = false;
        }
}

void votes_force(struct votes *v) {
        const struct net_quorum *q = &v->verdict;

        votes_force_witnesses(v);
        if (q->quorate || v->forced || v->withheld)
                return;
        cs_error_t e = CS_OK;
        /* This also ends wait_for_all. Setting quorum.cancel_wait_for_all can crash corosync. */
        if (q->total_votes > missing_device_votes(v))
                e = votequorum_setexpected(v->handle, q->total_votes);
        else /* corosync keeps expecting the votes of a device that is gone */
                v->forced = true;
        if (e == CS_OK)
                log_warning("forcing a quorum with %u of %u votes", q->total_votes,
                            q->expected_votes);
        else
                log_error("corosync refused to force a quorum: error %d", (int)e);
}
