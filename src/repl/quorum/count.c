/* count.c: see repl/quorum.h. The rules are those of votequorum(5). */
#include "witnesses.h"

static const struct {
        const char *name, *text;
} weaknesses[] = {
        [WEAKNESS_NONE] = {"", ""},
        [WEAKNESS_TWO_NODE] = {"two_node", "two_node: each node has a quorum by itself"},
        [WEAKNESS_LAST_MAN_STANDING] =
                {"last_man_standing", "last_man_standing: expected votes shrink with the members"},
        [WEAKNESS_DOWNSCALE] = {"allow_downscale",
                                "allow_downscale: expected votes shrink when nodes leave"},
        [WEAKNESS_FORCED] = {"forced",
                             "forced quorum: the votes needed are not a majority of all votes"},
        [WEAKNESS_DEVICE] = {"device", "quorum device: one node and the device form a quorum"},
        [WEAKNESS_TIE_BREAKER] = {"auto_tie_breaker",
                                  "auto_tie_breaker: half of the nodes can be a quorum"},
        [WEAKNESS_NEW_NODE] = {"new_node", "new node: it votes, but does not have the tree"},
};

const char *quorum_weakness_name(enum quorum_weakness w) {
        return weaknesses[w].name;
}

const char *quorum_weakness_text(enum quorum_weakness w) {
        return weaknesses[w].text;
}

bool node_ids_has(const struct node_ids *ids, uint32_t node) {
        for (size_t i = 0; i < ids->n; i++)
                if (ids->id[i] == node)
                        return true;
        return false;
}

bool quorum_same_votes(const struct quorum_verdict *a, const struct quorum_verdict *b) {
        return a->quorate == b->quorate && a->expected_votes == b->expected_votes &&
               a->total_votes == b->total_votes && a->node_votes == b->node_votes &&
               a->quorum_votes == b->quorum_votes && a->device_votes == b->device_votes &&
               a->weak == b->weak && a->has_witnesses == b->has_witnesses &&
               a->partner == b->partner && a->forced == b->forced && a->weakness == b->weakness;
}

/* --- rings and groups */

static void end_force_if_any_left(struct quorum *q, const struct node_ids *before,
                                  const struct node_ids *now) {
        for (size_t i = 0; i < before->n; i++)
                if (!node_ids_has(now, before->id[i]))
                        q->all_witness = false;
}

static struct quorum_verdict uncounted(const struct quorum *q) {
        return (struct quorum_verdict){
                .ring = q->ring_id, .nodes = q->ring.id, .n_nodes = q->ring.n};
}

struct quorum_verdict quorum_notice(struct quorum *q, struct repl_ring ring, bool quorate,
                                    const struct node_ids *nodes) {
        const bool new_ring = ring.node != q->ring_id.node || ring.seq != q->ring_id.seq;

        if (quorate || new_ring)
                q->forced_alone = false;
        if (new_ring)
                end_force_if_any_left(q, &q->ring, nodes);
        q->ring_id = ring;
        q->ring = *nodes;
        q->notice_quorate = quorate;
        return uncounted(q);
}

void quorum_group_changed(struct quorum *q, const struct node_ids *daemons) {
        end_force_if_any_left(q, &q->daemons, daemons);
        q->daemons = *daemons;
}

/* --- counting */

static enum quorum_weakness weakness_of(const struct quorum_figures *f, bool forced) {
        /* A device that was removed from corosync.conf while it ran stays registered. */
        const bool has_device =
                f->device.registered && (f->device.votes > 0 || f->device.master_wins);

        if (f->two_node)
                return WEAKNESS_TWO_NODE;
        if (f->last_man_standing)
                return WEAKNESS_LAST_MAN_STANDING;
        if (f->allow_downscale)
                return WEAKNESS_DOWNSCALE;
        if (forced)
                return WEAKNESS_FORCED;
        if (f->device.configured || has_device)
                return WEAKNESS_DEVICE;
        if (f->auto_tie_breaker)
                return WEAKNESS_TIE_BREAKER;
        return WEAKNESS_NONE;
}

enum quorum_weakness quorum_weakness_of_modes(const struct quorum_figures *f) {
        return weakness_of(f, false);
}

/* The configured votes of the nodes outside the ring. */
static uint64_t absent_votes(const struct quorum *q) {
        uint64_t votes = 0;

        for (size_t i = 0; i < q->nodelist->n; i++)
                if (!node_ids_has(&q->ring, q->nodelist->node[i].id))
                        votes += q->nodelist->node[i].votes;
        return votes;
}

static uint32_t votes_in_ring(const struct quorum *q, const struct quorum_figures *f,
                              const struct node_ids *nodes) {
        uint32_t votes = 0;

        for (size_t i = 0; i < q->ring.n; i++)
                if (node_ids_has(nodes, q->ring.id[i]))
                        votes += f->ring_votes[i];
        return votes;
}

static bool has_foreign_votes(const struct quorum *q, const struct quorum_figures *f) {
        for (size_t i = 0; i < q->ring.n; i++)
                if (q->ring.id[i] != q->self && f->ring_votes[i] > 0 &&
                    node_ids_has(&q->witnesses.foreign, q->ring.id[i]))
                        return true;
        return false;
}

/* As corosync would, without witnesses. Votequorum's own total may be that of a newer ring. */
static struct quorum_verdict count_ring(const struct quorum *q, const struct quorum_figures *f) {
        const uint32_t present = votes_in_ring(q, f, &q->ring);
        const uint64_t all = absent_votes(q) + present + f->device.votes;
        struct quorum_verdict v = uncounted(q);

        v.expected_votes = f->expected_votes;
        v.node_votes = f->own_votes;
        v.quorum_votes = f->quorum_votes;
        if (f->device.casts_vote)
                v.device_votes = f->device.votes;
        v.total_votes = present + v.device_votes;
        v.two_node = f->two_node;
        v.forced = !f->two_node && 2 * (uint64_t)f->quorum_votes <= all;
        v.weakness = weakness_of(f, v.forced);
        if (v.weakness == WEAKNESS_NONE && has_foreign_votes(q, f))
                v.weakness = WEAKNESS_NEW_NODE;
        v.weak = v.weakness != WEAKNESS_NONE;

        /* An outdated flag must not make too few votes look sufficient. */
        const bool fewer_suffice = f->auto_tie_breaker || f->device.master_wins;
        v.quorate = q->notice_quorate && (v.total_votes >= v.quorum_votes || fewer_suffice);
        return v;
}

bool quorum_count(struct quorum *q, const struct quorum_figures *f, struct quorum_verdict *ret) {
        const struct node_ids *synced = &q->witnesses.synced;
        struct quorum_verdict v = count_ring(q, f);
        const bool settled = v.total_votes == f->total_votes && v.quorate == f->quorate;

        witnesses_count(&q->witnesses, q->nodelist, q->self, &v);
        if (synced->n > 0 && votes_in_ring(q, f, synced) + v.device_votes >= v.quorum_votes)
                q->all_witness = false;
        if (q->all_witness) {
                v.device_votes = v.total_votes - v.node_votes;
                v.weak = v.forced = true;
                v.weakness = WEAKNESS_FORCED;
        }
        if (q->forced_alone) {
                v.quorate = v.weak = v.forced = true;
                v.quorum_votes = v.expected_votes = v.total_votes;
                v.weakness = weakness_of(f, true);
        }
        *ret = v;
        return settled;
}

/* --- forcing */

bool quorum_force_witnesses(struct quorum *q, const struct quorum_verdict *v) {
        if (!v->quorate || !v->has_witnesses || q->all_witness)
                return false;
        q->all_witness = true;
        return true;
}

uint32_t quorum_force_votes(struct quorum *q, const struct quorum_verdict *v,
                            const struct quorum_figures *f) {
        uint32_t missing = 0; /* corosync keeps expecting the votes of a device that is gone */

        PRE(!v->quorate);
        if (v->device_votes == 0)
                missing = MAX_OF(f->device.votes, (uint32_t)f->device.configured);
        if (v->total_votes > missing)
                return v->total_votes;
        q->forced_alone = true;
        return 0;
}
