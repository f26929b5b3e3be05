/* corosync_votes.c: see corosync_votes.h. */
#include "corosync_votes.h"

#include "base/log.h"

static errint_t read_info(const struct votes *v, uint32_t node, struct votequorum_info *ret) {
        cs_error_t code = votequorum_getinfo(v->handle, node, ret);

        if (code == CS_ERR_BAD_HANDLE || code == CS_ERR_LIBRARY)
                return -ENOTCONN;
        return code == CS_OK ? 0 : -EAGAIN;
}

/* All but ring_votes. */
static errint_t read_own_figures(const struct votes *v, struct quorum_figures *ret) {
        struct votequorum_info info = {0};
        errint_t error = read_info(v, v->quorum.self, &info);

        if (error < 0)
                return error;
        ret->quorate = info.flags & VOTEQUORUM_INFO_QUORATE;
        ret->own_votes = info.node_votes;
        ret->total_votes = info.total_votes;
        ret->expected_votes = info.highest_expected;
        ret->quorum_votes = info.quorum;
        ret->two_node = info.flags & VOTEQUORUM_INFO_TWONODE;
        ret->last_man_standing = info.flags & VOTEQUORUM_INFO_LAST_MAN_STANDING;
        ret->allow_downscale = info.flags & VOTEQUORUM_INFO_ALLOW_DOWNSCALE;
        ret->auto_tie_breaker = info.flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER;
        ret->device.configured = v->device_configured;
        ret->device.registered = info.flags & VOTEQUORUM_INFO_QDEVICE_REGISTERED;
        ret->device.casts_vote = info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE;
        ret->device.master_wins = info.flags & VOTEQUORUM_INFO_QDEVICE_MASTER_WINS;
        ret->device.votes = info.qdevice_votes;
        return 0;
}

static errint_t count(struct votes *v, struct quorum_verdict *ret) {
        struct quorum_figures figures = {0};
        struct votequorum_info info = {0};
        errint_t error = 0;

        for (size_t i = 0; i < v->quorum.ring.n && error == 0; i++) {
                error = read_info(v, v->quorum.ring.id[i], &info);
                figures.ring_votes[i] = info.node_votes;
        }
        if (error == 0)
                error = read_own_figures(v, &figures);
        v->settled = error == 0 && quorum_count(&v->quorum, &figures, ret);
        return error;
}

bool votes_notice(struct votes *v, struct repl_ring ring, bool quorate, const uint32_t *nodes,
                  size_t n_nodes) {
        struct node_ids now = {.n = MIN_OF(n_nodes, ARRAY_LEN(now.id))};

        for (size_t i = 0; i < now.n; i++)
                now.id[i] = nodes[i];
        v->verdict = quorum_notice(&v->quorum, ring, quorate, &now);
        v->withheld = count(v, &v->verdict) < 0 && quorate;
        return !v->withheld;
}

int votes_recount(struct votes *v) {
        struct quorum_verdict q = {0};

        v->settled = false;
        if (v->verdict.n_nodes == 0)
                return 0;
        errint_t error = count(v, &q);
        if (error < 0)
                return error == -EAGAIN ? 0 : error;
        if (!v->withheld && (!v->settled || quorum_same_votes(&q, &v->verdict)))
                return 0;
        v->verdict = q;
        v->withheld = false;
        return 1;
}

bool votes_are_steady(const struct votes *v) {
        return v->settled && v->verdict.quorate && v->verdict.weakness == WEAKNESS_NONE;
}

bool votes_have_changed(const struct votes *v) {
        const struct quorum_verdict *q = &v->verdict;
        struct quorum_figures f = {0};

        return read_own_figures(v, &f) < 0 || f.own_votes != q->node_votes ||
               f.total_votes != q->total_votes || f.quorum_votes != q->quorum_votes ||
               f.expected_votes != q->expected_votes ||
               quorum_weakness_of_modes(&f) != WEAKNESS_NONE;
}

bool votes_check_device(const struct votes *v, struct listed_node *node) {
        const bool before = node->lacks_device_vote;
        struct votequorum_info info = {0};

        if (v->device_configured && read_info(v, node->id, &info) < 0)
                return false;
        node->lacks_device_vote = info.node_state == VOTEQUORUM_NODESTATE_MEMBER &&
                                  !(info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE);
        return node->lacks_device_vote != before;
}

void votes_group_changed(struct votes *v, const struct net_member *members, size_t n) {
        struct node_ids now = {.n = MIN_OF(n, ARRAY_LEN(now.id))};

        for (size_t i = 0; i < now.n; i++)
                now.id[i] = members[i].node;
        if (v->quorum.all_witness)
                v->settled = false; /* so they are counted again */
        quorum_group_changed(&v->quorum, &now);
}

void votes_force_witnesses(struct votes *v) {
        if (!quorum_force_witnesses(&v->quorum, &v->verdict))
                return;
        log_warning("forcing a quorum with the votes of the nodes whose daemons are down");
        v->settled = false;
}

void votes_force(struct votes *v) {
        const struct quorum_verdict *q = &v->verdict;
        struct quorum_figures figures = {0};
        cs_error_t e = CS_OK;

        votes_force_witnesses(v);
        if (q->quorate || v->quorum.forced_alone || v->withheld)
                return;
        (void)read_own_figures(v, &figures); /* else no device is known, and corosync may refuse */
        const uint32_t expected = quorum_force_votes(&v->quorum, q, &figures);
        /* This also ends wait_for_all. Setting quorum.cancel_wait_for_all can crash corosync. */
        if (expected > 0)
                e = votequorum_setexpected(v->handle, expected);
        if (e == CS_OK)
                log_warning("forcing a quorum with %u of %u votes", q->total_votes,
                            q->expected_votes);
        else
                log_error("corosync refused to force a quorum: error %d", (int)e);
}
