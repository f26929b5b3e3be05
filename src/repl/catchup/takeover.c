/* takeover.c: the last steps of catching up by difference: save what the new state lacks of ours,
 * then switch to it. Until the driver has saved that, the node keeps its old state. */
#include "catchup.h"

#include "fork.h"
#include "member/election.h"
#include "member/healing.h"
#include "order/early.h"

static const struct recent *recent_nth(const struct repl *r, size_t i) {
        return &r->recent[(r->recent_at + i) & (r->recent_cap - 1)];
}

/* Whether all the changes that the other side lacks are among the operations still in memory. */
static bool only_recent_differ(const struct repl *r, const struct fork *f) {
        struct change_id settled = election_settled(r->election);

        for (size_t i = 0; i < r->recent_n; i++)
                if (!recent_nth(r, i)->op)
                        return false;
        return f->ours.n_spans > 0 && f->ours.spans[0].pos.seq >= r->recent_first &&
               fork_lookup(f, &settled) == LINEAGE_HAS;
}

/* A request is not lost if it was sent again in their history, or is going to be. */
static bool is_lost(const struct repl *r, const struct fork *f, const struct recent *x,
                    const struct op_origin *o) {
        if (early_is_lost(r, f->theirs.state, o))
                return true;
        return fork_lookup(f, &x->change) != LINEAGE_HAS && !request_waits(r, o) &&
               sessions_find(f->theirs.state->sessions, o->node, o->incarnation, o->number, NULL) !=
                       SESSION_KNOWN;
}

/* Replaces our spans by one for each operation, from the first one that is lost. */
static void narrow_to_recent(const struct repl *r, struct fork *f) {
        bool shared = true;

        f->ours.n_spans = 0;
        f->shared_ino = r->base_next_ino; /* the marks are too coarse within an epoch */
        for (size_t i = 0; i < r->recent_n; i++) {
                const struct recent *x = recent_nth(r, i);
                const struct opbuf *b = x->op;
                cleanup_free void *scratch = NULL;
                struct op op;

                if (x->change.seq != x->pos.seq)
                        continue;
                errint_t error = op_decode(b->bytes + b->head_at, b->head_len,
                                           b->bytes + b->payload_at, b->payload_len, &op, &scratch);
                POST(error == 0); /* it was applied */
                if (f->ours.n_spans == 0 && !is_lost(r, f, x, &op.origin)) {
                        shared = shared && fork_lookup(f, &x->change) == LINEAGE_HAS;
                        f->shared_ino = shared ? x->next_ino : f->shared_ino;
                        continue;
                }
                fork_add_span(&f->ours, &(struct fork_span){.from_ns = lineage_time_ns(op.time),
                                                            .to_ns = lineage_time_ns(op.time),
                                                            .unstamped = lineage_unstamped(&op),
                                                            .pos = x->pos,
                                                            .node = op.origin.node,
                                                            .single = true,
                                                            .operation = op.kind,
                                                            .caller = op.caller});
        }
}

static void mark_built(struct repl *r) {
        r->catchup->stage = CATCHUP_BUILT;
        catchup_step(r);
}

void takeover_begin(struct repl *r) {
        struct catchup *c = r->catchup;
        CLEANUP(fork_done) struct fork f;

        fork_find(r->state, &c->built, healing_is_incomplete(r), &f);
        healing_adjust_fork(r, &f);
        /* Not of a damaged tree, nor for the last operations, which never became stable. */
        const bool backup = !r->healing && !only_recent_differ(r, &f);
        c->lost_ino = conflict_first_ino(r, &c->built);
        if (only_recent_differ(r, &f)) {
                narrow_to_recent(r, &f);
        } else {
                if (!r->healing)
                        fork_add_overlays(&f, r->config.node, election_acked(r));
                c->lost_ino = MIN_OF(c->lost_ino, fork_first_reused_ino(&f));
        }
        c->saved_from_seq = f.ours.n_spans == 0      ? UINT64_MAX
                            : f.ours.spans[0].single ? f.ours.spans[0].pos.seq
                                                     : 0;
        CLEANUP(discarded_freep) struct discarded *list = losses_find(&f);
        healing_adjust_losses(r, &f, list);
        early_find_losses(r, &f, list);
        if (list->n == 0) {
                mark_built(r);
                return;
        }
        c->stage = CATCHUP_SAVING;
        struct repl_effect *e = repl_effect(r, EFFECT_SAVE);
        e->save.tag = c->save_tag = ++r->next_tag;
        e->save.backup = backup;
        e->save.list = steal_pointer(&list);
}

void catchup_saved(struct repl *r, const struct repl_event *ev) {
        struct catchup *c = r->catchup;

        if (!c || repl_phase(r) != PHASE_CATCHUP || c->save_tag != ev->saved.tag)
                return;
        c->save_tag = 0;
        if (!ev->saved.error) {
                mark_built(r);
                return;
        }
        c->save_failed = true;
        repl_set_reason(r,
                        "cannot save the changes that the cluster lacks: %s; free space in, or "
                        "repair, the conflicts directory beside the database",
                        ev->saved.error);
        request_refuse(r, REFUSE_ALL, r->reason);
        c->faults++;
        catchup_back_off(r);
}

static void replace(struct repl *r) {
        struct catchup *c = r->catchup;
        size_t n_lost = 0;
        const struct lost_change *lost = early_take_losses(r, &n_lost);

        request_lost(r, &c->built, c->lost_ino);
        if (n_lost > 0) /* a rename must not follow the lost write of its file */
                request_refuse(r, REFUSE_STALLED, "changes before them were lost");
        for (size_t i = 0; i < r->recent_n; i++) {
                const struct recent *x = recent_nth(r, i);
                if (x->pos.seq >= c->saved_from_seq && x->change.seq == x->pos.seq &&
                    x->change.incarnation == r->config.incarnation)
                        request_saved(r, x->change.number);
        }
        PRE(!r->has_old);
        r->old = *r->state;
        r->has_old = true;
        *r->state = c->built;
        c->has_built = false;
        stable_rebase(r, false);
        if (c->saved_from_seq != UINT64_MAX) /* they would confirm changes that are gone */
                stable_refuse_barriers(r, REFUSE_ALL, -EIO);
        stable_move_barriers(r);
        r->promised = MAX_OF(r->promised, c->begin.adopted);
        struct repl_effect *e = repl_effect(r, EFFECT_REPLACE);
        e->replace.everything = true;
        e->replace.old = &r->old;
        e->replace.lost = lost;
        e->replace.n_lost = n_lost;
        e->replace.lost_ino = c->lost_ino;
        e->replace.adopted = c->begin.adopted;
        if (r->healing) {
                memcpy(r->config.cluster_id, r->choice.cluster_id, sizeof(r->config.cluster_id));
                e->replace.cluster_id = r->config.cluster_id;
                e->replace.promised = r->promised;
        }
        r->replaced_adopted = c->begin.adopted;
        r->persist_seq = r->state->pos.seq;
        r->persisting = r->replacing = true;
        r->persist_began = r->now;
        c->stage = CATCHUP_REPLACING;
}

void catchup_step(struct repl *r) {
        struct catchup *c = r->catchup;

        if (!c || repl_phase(r) != PHASE_CATCHUP || c->stage != CATCHUP_BUILT)
                return;
        if (r->want_id) /* the id of a cluster that we left must not outlast its tree */
                join_persist(r);
        if (!r->persisting)
                replace(r);
}
