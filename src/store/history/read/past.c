/* past.c: see store/past.h. */
#include "store/past.h"

const struct history_gap *past_offline_gap(const struct history_span *span,
                                           struct history_mark at) {
        for (const struct history_gap *g = span->gaps; g < span->gaps + span->n_gaps; g++) {
                const int order = position_cmp(at.pos, g->from.pos);
                /* A new epoch without operations is another name for the same state. */
                const bool after_from =
                        at.time.sec != 0 ? order >= 0 && timestamp_cmp(at.time, g->from.time) != 0
                                         : order > 0 && at.pos.seq != g->from.pos.seq;
                if (!g->patterns[0] && after_from && position_cmp(at.pos, g->to.pos) < 0)
                        return g;
        }
        return nullptr;
}

/* The position of a time is that of a version which is still there, so it may be too early. */
bool past_is_below(struct history_mark floor, const struct past_moment *m) {
        return position_cmp(floor.pos, m->at.pos) > 0 &&
               !history_moment_includes(&m->of_time, floor);
}

/* Until the gap ends, a later epoch with the last sequence is another name for the last state. */
static bool is_discarded(const struct history_fork *f, const struct history_span *span,
                         struct position pos) {
        for (const struct history_gap *g = span->gaps; g < span->gaps + span->n_gaps; g++)
                if (position_cmp(g->from.pos, f->last) == 0 && pos.seq == f->last.seq &&
                    pos.epoch > f->last.epoch && position_cmp(pos, g->to.pos) < 0)
                        return true;
        return history_fork_has(f, pos);
}

enum past_verdict past_of_any_path(const struct past_moment *m, const struct past_context *c) {
        if (position_cmp(m->at.pos, c->span->begin.pos) < 0)
                return PAST_BEFORE_HISTORY;
        if (m->on_this_node)
                return PAST_KNOWN;
        for (size_t i = 0; i < c->n_forks; i++)
                if (is_discarded(&c->forks[i], c->span, m->at.pos))
                        return PAST_DISCARDED;
        return past_offline_gap(c->span, m->at) ? PAST_SAME_AROUND_GAP : PAST_KNOWN;
}

static bool was_excluded(const char *path, struct position at, const struct past_context *c) {
        const struct history_span *span = c->span;

        for (const struct history_gap *g = span->gaps; g < span->gaps + span->n_gaps; g++)
                if (position_cmp(g->to.pos, at) > 0 && history_excludes(g->patterns, path))
                        return true;
        return history_excludes(c->exclude, path);
}

/* Whether the version says what the path was at that very position. */
static bool directly_follows(const struct history_version *next, struct position at) {
        return next->at.pos.seq == at.seq + 1;
}

/* Whether the path may have had versions between the position and `next`. */
static bool lacks_versions_before(const struct history_version *next, struct position at) {
        if (history_follows_gap(next))
                return true;
        /* A folded save tells what its temporary name had, but not for how long that was free. */
        if (next->in_gap && next->was.mode == 0 && !directly_follows(next, at))
                return true;
        /* A long save loses steps in its middle. */
        return next->step_back > 0 && at.seq < next->at.pos.seq - next->step_back;
}

static bool has_too_deep(const struct history_version *from, const struct history_version *end) {
        for (const struct history_version *v = from; v < end; v++)
                if (v->what != VERSION_LOST && v->what & VERSION_TOO_DEEP)
                        return true;
        return false;
}

/* The save of a neighbor takes the versions of its temporary name with it when it is pruned. */
static bool may_have_been_temporary(const struct history_version *previous,
                                    const struct history_version *next, struct position at,
                                    const struct past_context *c) {
        if (position_cmp(at, c->neighbors_pruned) >= 0)
                return false;
        if (next ? next->was.mode != 0 || directly_follows(next, at) : !c->is_absent)
                return false;
        return !previous || previous->what == VERSION_LOST || history_follows_gap(previous) ||
               previous->folded_use_may_follow;
}

static enum past_verdict judge(const struct history_path *p, size_t first_after,
                               const struct past_moment *m, const struct past_context *c) {
        const struct history_version *next =
                first_after < p->n ? &p->versions[first_after] : nullptr;
        const struct history_version *previous =
                first_after > 0 ? &p->versions[first_after - 1] : nullptr;
        const enum past_verdict of_any = past_of_any_path(m, c);

        if (!past_has_state(of_any))
                return of_any;
        if (of_any == PAST_SAME_AROUND_GAP && next &&
            position_cmp(next->at.pos, past_offline_gap(c->span, m->at)->to.pos) <= 0)
                return PAST_OFFLINE;
        if (past_is_below(p->floor, m))
                return position_cmp(p->floor.pos, c->lost.pos) == 0 ? PAST_DAMAGED : PAST_PRUNED;
        if (next && next->what == VERSION_LOST)
                return PAST_DAMAGED;
        /* Of a scratch file, only what an earlier release has recorded is known. */
        if (was_excluded(p->path, m->at.pos, c) || (!next && c->is_scratch))
                return PAST_EXCLUDED;
        if (next && has_too_deep(next, p->versions + p->n))
                return PAST_EXCLUDED;
        if (past_is_below(c->merged, m) || (next && lacks_versions_before(next, m->at.pos)))
                return PAST_PRUNED;
        if (of_any == PAST_KNOWN && may_have_been_temporary(previous, next, m->at.pos, c))
                return PAST_ABSENT_OR_TEMPORARY;
        return of_any;
}

struct past_answer past_of(const struct history_path *p, const struct past_moment *m,
                           const struct past_context *c) {
        size_t first_after = p->n;

        while (first_after > 0 && position_cmp(p->versions[first_after - 1].at.pos, m->at.pos) > 0)
                first_after--;
        const enum past_verdict verdict = judge(p, first_after, m, c);
        const bool has_next = past_has_state(verdict) && first_after < p->n;
        return (struct past_answer){verdict, has_next ? &p->versions[first_after] : nullptr};
}
