/* awaited.c: see repl/awaited.h. */
#include "repl/awaited.h"

enum part { PART_ABSENT, PART_EXPELLED, PART_OTHER_TREE, PART_VOTES };

static enum part part_of(const struct awaited_facts *f, uint32_t node) {
        for (size_t i = 0; i < f->repl->n_members; i++) {
                if (f->repl->members[i].node != node)
                        continue;
                if (f->repl->members[i].expelled)
                        return PART_EXPELLED;
                return f->repl->members[i].other_tree ? PART_OTHER_TREE : PART_VOTES;
        }
        return node == f->self ? PART_VOTES : PART_ABSENT;
}

static bool lacks_source(const struct repl_status *s) {
        return !s->founded || s->obstacle == OBSTACLE_NO_SOURCE;
}

static bool waits_for_others(const struct awaited_facts *f) {
        const struct repl_status *s = f->repl;

        if (s->holding || s->withholds || s->obstacle == OBSTACLE_FEW_VOTES)
                return true;
        if (part_of(f, f->self) == PART_EXPELLED) /* it rejoins by itself */
                return false;
        if (s->founded && !s->damaged && f->votes->weakness != WEAKNESS_NONE && !f->votes->quorate)
                return true;
        if (!s->apart || s->stalled)
                return false;
        if (!s->founded || s->obstacle == OBSTACLE_NO_QUORUM)
                return !f->votes->quorate;
        return lacks_source(s);
}

/* A witness in the ring has given its vote, and only the partner can bring a tree as well. Waiting
 * does not change a member that has another tree. */
static bool is_awaited(const struct awaited_facts *f, const struct listed_node *node) {
        const struct repl_status *s = f->repl;
        const enum part part = part_of(f, node->id);

        if (part == PART_VOTES || part == PART_OTHER_TREE)
                return false;
        if (s->stale)
                return node->witness != WITNESS_TREELESS;
        if (s->holding || s->withholds || lacks_source(s))
                return !node->in_ring || node->witness != WITNESS_TREELESS;
        return node->votes > 0 && !node->counts_without_daemon;
}

static void list_awaited(const struct awaited_facts *f, struct node_ids *list) {
        if (f->repl->stale && f->repl->n_awaited > 0) {
                for (size_t i = 0; i < f->repl->n_awaited; i++)
                        list->id[list->n++] = f->repl->awaited[i];
                return;
        }
        for (size_t i = 0; i < f->nodes->n; i++)
                if (is_awaited(f, &f->nodes->node[i]))
                        list->id[list->n++] = f->nodes->node[i].id;
}

/* Forcing makes a majority of the ring's votes a quorum, which the members must then hold. */
static bool members_hold_the_ring(const struct awaited_facts *f) {
        uint64_t lacking = 0;

        for (const struct listed_node *n = f->nodes->node; n < f->nodes->node + f->nodes->n; n++)
                if (n->in_ring && part_of(f, n->id) != PART_VOTES)
                        lacking += n->votes;
        return 2 * lacking < f->votes->total_votes;
}

static enum force_effect effect_of_force(const struct awaited_facts *f) {
        const struct repl_status *s = f->repl;

        if (s->holding || s->withholds)
                return s->founded ? FORCE_HELPS : FORCE_ELSEWHERE;
        if (lacks_source(s) || f->votes->total_votes == 0)
                return FORCE_USELESS;
        if (f->votes->has_witnesses) /* forcing makes witnesses of the whole ring */
                return FORCE_HELPS;
        return !f->votes->quorate && members_hold_the_ring(f) ? FORCE_HELPS : FORCE_USELESS;
}

static bool has_failed(const struct awaited_facts *f) {
        return f->store_failed && !f->repl->damaged;
}

static enum force_step next_step(const struct awaited_facts *f) {
        const struct repl_status *s = f->repl;

        if (!s->founded || has_failed(f))
                return FORCE_STEP_NO_TREE;
        /* Until corosync has reported its votes, there is nothing to decide. */
        if (f->nodes && f->votes->expected_votes > 0 && !f->votes->quorate)
                return f->votes->total_votes > 0 ? FORCE_STEP_VOTES : FORCE_STEP_NO_VOTES;
        if (f->nodes && f->votes->has_witnesses && s->obstacle == OBSTACLE_FEW_VOTES)
                return FORCE_STEP_WITNESSES;
        if (s->holding || s->withholds)
                return FORCE_STEP_FORGIVE;
        return FORCE_STEP_NONE;
}

void awaited_judge(const struct awaited_facts *f, struct awaited *ret) {
        *ret = (struct awaited){.step = next_step(f), .force = FORCE_USELESS};
        if (f->repl->primary || has_failed(f) || !f->nodes || !waits_for_others(f))
                return;
        list_awaited(f, &ret->nodes);
        ret->ring_lacks_votes = !f->votes->quorate;
        if (ret->nodes.n == 0 && f->repl->obstacle == OBSTACLE_FEW_VOTES)
                return; /* the members have several trees */
        ret->force = effect_of_force(f);
}
