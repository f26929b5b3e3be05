/* healing.c: see healing.h. */
#include "healing.h"

#include "core/cluster_id.h"
#include "election_info.h"

#include <stdio.h>
#include <sys/stat.h>

#define OBSERVER_ID_BYTE 0xff /* each byte of the reserved cluster id */

enum verdict { SOURCE_SOUND, SOURCE_NONE, SOURCE_FOREIGN, SOURCE_EMPTY, SOURCE_STALE };

static const char *const verdict_texts[] = {
        [SOURCE_SOUND] = "a sound source was found",
        [SOURCE_NONE] = "no online member has a sound tree",
        [SOURCE_FOREIGN] = "the online members belong to a different cluster",
        [SOURCE_EMPTY] = "the online members have an empty tree",
        [SOURCE_STALE] = ("the online members lack writes that this node has acknowledged; start "
                          "the others, or run `coterie cluster force-quorum` here"),
};

struct healing {
        struct repl_damage damage;
        uint8_t cluster_id[16]; /* zeros: neither the database nor the note tells */
        struct change_id acked;
        char obstacle[200]; /* why the driver does not allow it yet; empty: it does */
        bool obstacle_changed;
        bool newcomer; /* in the STATEs from now on; else an observer */
        bool forced;
        enum verdict verdict; /* of the last round */
};

struct healing *healing_new(struct repl *r, const struct repl_damage *damage) {
        struct healing *h = NEW(struct healing);
        struct epoch_note note = {0};

        (void)epoch_note_decode(r->config.note, &note); /* else it knows less */
        *h = (struct healing){.damage = *damage, .acked = note.acked, .obstacle = "starting"};
        memcpy(h->cluster_id,
               cluster_id_is_none(r->config.cluster_id) ? note.cluster_id : r->config.cluster_id,
               sizeof(h->cluster_id));
        memset(r->config.cluster_id, 0, sizeof(r->config.cluster_id));
        r->promised = MAX_OF(r->promised, note.promised);
        r->forgetful = true;
        return h;
}

void repl_set_healing(struct repl *r, const char *obstacle) {
        struct healing *h = r->healing;

        if (!h)
                return;
        (void)snprintf(h->obstacle, sizeof(h->obstacle), "%s", obstacle ? obstacle : "");
        h->obstacle_changed = true;
}

/* --- what it announces */

void healing_view_began(struct repl *r) {
        if (r->healing)
                r->healing->newcomer = r->healing->forced = false;
}

/* Without a quorum, so that no epoch begins if the reserved cluster is the only one. */
static void make_observer(struct wire_state *s) {
        memset(s->cluster_id, OBSERVER_ID_BYTE, sizeof(s->cluster_id));
        s->votes = 0;
        s->flags &= (uint8_t)~STATE_QUORATE;
}

static bool is_observer_id(const uint8_t id[16]) {
        for (size_t i = 0; i < 16; i++)
                if (id[i] != OBSERVER_ID_BYTE)
                        return false;
        return true;
}

bool healing_is_observer(const struct wire_state *s) {
        return is_observer_id(s->cluster_id);
}

void healing_announce(const struct repl *r, struct wire_state *s) {
        if (!r->healing)
                return;
        s->adopted = s->seq = 0;
        s->digest = (struct hash128){0};
        memset(s->cluster_id, 0, sizeof(s->cluster_id));
        if (!r->healing->newcomer)
                make_observer(s);
}

/* --- the source */

/* The newest change of our tree may never have been acknowledged, unless the other member has
 * missed our last epoch. */
static bool lacks_our_writes(const struct repl *r, const struct member *m) {
        struct change_id head = lineage_head(&r->state->lineage);
        bool behind = m->state.adopted < r->adopted;

        if (!m->election_info)
                return behind || m->state.seq < r->healing->acked.seq;
        const struct lineage *theirs = &m->election_info->lineage;
        return lineage_lookup(theirs, &r->healing->acked) == LINEAGE_LACKS ||
               (behind && lineage_lookup(theirs, &head) == LINEAGE_LACKS);
}

static enum verdict judge(const struct repl *r) {
        const struct healing *h = r->healing;
        cleanup_free struct member *members = xcalloc(r->n_members, sizeof(*members));
        bool has_files = false, current = false;
        struct choice c;

        memcpy(members, r->members, r->n_members * sizeof(*members));
        make_observer(&members[r->self].state);
        choose(members, r->n_members, false, &c);
        if (cluster_id_is_none(c.cluster_id) || is_observer_id(c.cluster_id))
                return SOURCE_NONE;
        bool knows_cluster = !cluster_id_is_none(h->cluster_id);
        if (knows_cluster && memcmp(c.cluster_id, h->cluster_id, sizeof(c.cluster_id)) != 0)
                return SOURCE_FOREIGN;
        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &members[i];
                if (!m->in_round || c.aside[i] || cluster_id_is_none(m->state.cluster_id))
                        continue;
                has_files |= m->election_info ? !m->election_info->empty : m->state.seq > 0;
                current |= !lacks_our_writes(r, m);
        }
        if (!knows_cluster && !has_files)
                return SOURCE_EMPTY;
        /* A quorum without this node decides what the cluster has, whatever this node knows. */
        return current || c.kind == CHOICE_READY || h->forced ? SOURCE_SOUND : SOURCE_STALE;
}

bool healing_stands_back(struct repl *r) {
        struct healing *h = r->healing;

        if (!h)
                return false;
        bool observed = healing_is_observer(&repl_me(r)->state);
        h->verdict = judge(r);
        h->newcomer = h->verdict == SOURCE_SOUND && !h->obstacle[0];
        if (h->newcomer && !observed)
                return false;
        if (h->obstacle[0])
                repl_move_text(r, PHASE_MINORITY, "%s", h->obstacle);
        else if (h->verdict == SOURCE_NONE)
                repl_move_for(r, PHASE_MINORITY, OBSTACLE_NO_SOURCE, verdict_texts[h->verdict]);
        else
                repl_move(r, PHASE_MINORITY, verdict_texts[h->verdict]);
        if (h->newcomer == observed)
                view_ask_round(r, ROUND_QUORUM);
        return true;
}

/* In the phases before MINORITY, the round is yet to be judged. */
static void judge_again(struct repl *r) {
        if (repl_phase(r) == PHASE_MINORITY)
                view_ask_round(r, ROUND_QUORUM);
}

void healing_check(struct repl *r) {
        if (!r->healing || !r->healing->obstacle_changed)
                return;
        r->healing->obstacle_changed = false;
        judge_again(r);
}

bool healing_withholds(const struct repl *r) {
        return r->healing && r->healing->verdict == SOURCE_STALE && repl_phase(r) == PHASE_MINORITY;
}

void healing_force(struct repl *r) {
        if (!healing_withholds(r))
                return;
        r->healing->forced = true;
        judge_again(r);
}

/* --- the takeover */

bool healing_is_incomplete(const struct repl *r) {
        return r->healing && r->healing->damage.incomplete;
}

void healing_adjust_fork(const struct repl *r, struct fork *f) {
        if (r->healing && r->state->pos.seq == 0) /* the position was lost, and the lineage too */
                f->ours.estimated = true;
}

static bool is_damage(const void *ctx, const struct discarded_item *item) {
        const struct repl_damage *d = ctx;

        return item->kind == DISCARDED_REMOVAL ? d->incomplete
                                               : item->precaution && blob_is_damaged(item->content);
}

/* The note names the first acknowledged change of our last epoch, or a later one. */
static bool takes_back_writes(const struct healing *h, const struct fork *f) {
        enum lineage_answer answer = fork_lookup(f, &h->acked);

        return h->forced || answer == LINEAGE_LACKS ||
               (answer == LINEAGE_UNKNOWN && f->theirs.state->pos.seq < h->acked.seq) ||
               (h->acked.seq == 0 && f->diverged && h->damage.incomplete);
}

void healing_adjust_losses(const struct repl *r, const struct fork *f, struct discarded *list) {
        const struct healing *h = r->healing;

        if (!h)
                return;
        const bool takes_back = takes_back_writes(h, f);
        const bool partial = h->damage.incomplete || h->damage.log_cut ||
                             lineage_lookup(&r->state->lineage, &h->acked) == LINEAGE_LACKS;
        discarded_remove_if(list, is_damage, &h->damage);
        for (size_t i = 0; i < list->n; i++) {
                struct discarded_item *x = &list->items[i];
                /* Attributes may be missing, or the write that followed a creation. */
                if (h->damage.incomplete || (partial && S_ISREG(x->attr.mode) && x->attr.size == 0))
                        x->certainty = CERTAINTY_ESTIMATED;
                if (blob_is_damaged(x->content)) {
                        blob_unref(steal_pointer(&x->content));
                        x->certainty = CERTAINTY_UNREADABLE;
                }
                x->precaution = x->precaution && !takes_back;
        }
        if (takes_back && (partial || list->n == 0)) /* for changes whose paths are unknown */
                *discarded_add(list) = (struct discarded_item){.kind = DISCARDED_ENTRY,
                                                               .certainty = CERTAINTY_UNREADABLE,
                                                               .path = xstrdup("/"),
                                                               .attr.mode = S_IFDIR,
                                                               .pos = list->pos};
}

void healing_end(struct repl *r) {
        if (!r->healing)
                return;
        free(steal_pointer(&r->healing));
        if (repl_phase(r) != PHASE_CATCHUP && repl_phase(r) != PHASE_OFFLINE)
                view_ask_round(r, ROUND_QUORUM); /* a round began meanwhile, with an untrue STATE */
}
