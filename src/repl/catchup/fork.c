/* fork.c: see fork.h. */
#include "fork.h"

#include <sys/stat.h>

static uint64_t next_ino(const struct state *s) {
        struct tree_usage usage;
        tree_usage(s->tree, &usage);
        return usage.next_ino;
}

/* An entry that both logs have proves a shared history up to its position. An entry of theirs from
 * before our position that we lack proves a fork, because entries never come back. */
static void compare_logs(struct fork *f, bool incomplete) {
        const struct clusterlog *ours = tree_log(f->ours.state->tree);
        const struct clusterlog *theirs = tree_log(f->theirs.state->tree);
        size_t n = clusterlog_after(theirs, f->ours.state->pos.seq);

        for (size_t i = 0; i < n; i++) {
                const struct clusterlog_entry *e = clusterlog_at(theirs, i);
                size_t after = clusterlog_after(ours, e->seq);
                const struct clusterlog_entry *own = after ? clusterlog_at(ours, after - 1) : NULL;
                if (incomplete && (!own || own->seq != e->seq))
                        continue;
                if (!own || own->seq != e->seq || own->node != e->node ||
                    lineage_time_ns(own->last) != lineage_time_ns(e->last)) {
                        f->diverged = true;
                        return;
                }
                f->shared_seq = e->seq;
        }
}

static void compare_marks(struct fork *f, const struct lineage *own, const struct lineage *other) {
        for (size_t i = 0; i < own->n; i++) {
                const struct lineage_mark *m = &own->marks[i];
                enum lineage_answer answer = lineage_lookup(other, &m->last);
                if (answer == LINEAGE_LACKS)
                        return;
                if (answer == LINEAGE_HAS || m->last.seq <= f->shared_seq) {
                        f->shared_seq = MAX_OF(f->shared_seq, m->last.seq);
                        f->shared_ino = MAX_OF(f->shared_ino, m->next_ino);
                }
        }
}

static enum lineage_answer lookup(const struct fork *f, const struct state *other,
                                  const struct change_id *id) {
        enum lineage_answer answer = lineage_lookup(&other->lineage, id);

        if (answer != LINEAGE_UNKNOWN)
                return answer;
        if (id->seq <= f->shared_seq)
                return LINEAGE_HAS;
        uint64_t highest = sessions_highest(other->sessions, id->incarnation);
        if (highest == 0)
                return LINEAGE_UNKNOWN;
        return highest >= id->number ? LINEAGE_HAS : LINEAGE_LACKS;
}

enum lineage_answer fork_lookup(const struct fork *f, const struct change_id *id) {
        return lookup(f, f->theirs.state, id);
}

void fork_add_span(struct fork_side *side, const struct fork_span *span) {
        size_t n = side->n_spans++;

        if ((n & (n - 1)) == 0)
                side->spans = xrealloc(side->spans, (n ? 2 * n : 1) * sizeof(*side->spans));
        side->spans[n] = *span;
}

static void add_mark(struct fork_side *side, const struct lineage_mark *m,
                     const struct lineage *other) {
        const struct lineage_mark *shared = lineage_find(other, &m->last);
        struct fork_span span = {.from_ns = m->earliest_ns,
                                 .to_ns = m->latest_ns,
                                 .unstamped = m->unstamped,
                                 .pos = {m->last.epoch, m->last.seq},
                                 .node = m->node};

        if (side->n_spans == 0)
                side->first_ino = m->first_ino;
        if (shared) { /* the other side has the first of these changes */
                uint64_t after = MIN_OF(shared->latest_ns + 1, m->latest_ns);
                span.from_ns = MAX_OF(span.from_ns, after - MIN_OF(after, m->clock_step_back_ns));
        }
        fork_add_span(side, &span);
}

struct stamps {
        const struct state *other;
        uint64_t shared_ns, shared_ino; /* the newest that both sides have */
        uint64_t ahead_ns;              /* the oldest that the other side has not reached */
};

static bool compare_ctime(void *ctx, const struct tree_inode_state *inode) {
        struct stamps *x = ctx;
        uint64_t time = lineage_time_ns(inode->attr.ctime);
        struct attr other;
        bool exists = tree_getattr(x->other->tree, inode->attr.ino, &other) == 0;

        if (exists && lineage_time_ns(other.ctime) == time) {
                x->shared_ns = MAX_OF(x->shared_ns, time);
                x->shared_ino = inode->attr.ino;
        } else if (exists ? lineage_time_ns(other.ctime) < time
                          : inode->attr.ino >= next_ino(x->other)) {
                x->ahead_ns = MIN_OF(x->ahead_ns, time);
        }
        return true;
}

/* Changes without marks: all that is newer than the newest inode that both sides have. A fast clock
 * may have stamped that one, so an inode in which this side is ahead counts too.
 *
 * That also takes in old files that only the other side has changed. So if we are ahead, but only
 * since our first mark, nothing suggests such changes, and losses_find lists mere precautions. */
static void add_unmarked(struct fork *f, struct fork_side *side, const struct state *other) {
        const struct lineage *l = &side->state->lineage;
        struct stamps x = {.other = other, .ahead_ns = UINT64_MAX};

        tree_each_inode(side->state->tree, 0, compare_ctime, &x);
        f->shared_ino = MAX_OF(f->shared_ino, x.shared_ino + 1);
        const struct change_id head = lineage_head(l);
        side->omits_unmarked = side == &f->ours && l->n > 0 &&
                               fork_lookup(f, &head) != LINEAGE_HAS && x.ahead_ns != UINT64_MAX &&
                               x.ahead_ns >= l->marks[0].earliest_ns;
        if (side->omits_unmarked)
                return;
        fork_add_span(side, &(struct fork_span){.from_ns = MIN_OF(x.shared_ns + 1, x.ahead_ns),
                                                .to_ns = UINT64_MAX,
                                                .pos = {l->base_epoch, l->base_seq}});
}

static void find_spans(struct fork *f, struct fork_side *side, const struct state *other) {
        const struct lineage *l = &side->state->lineage;
        bool lacking = false;

        side->estimated = l->base_seq > f->shared_seq;
        if (side->estimated && f->diverged)
                add_unmarked(f, side, other);
        for (size_t i = 0; i < l->n; i++) {
                enum lineage_answer answer = lookup(f, other, &l->marks[i].last);
                /* Recorded results prove nothing: the process may have changed sides since. */
                side->estimated |=
                        l->marks[i].last.seq > f->shared_seq &&
                        lineage_lookup(&other->lineage, &l->marks[i].last) == LINEAGE_UNKNOWN;
                /* Later changes count too: they may have stamped the same inodes again. */
                lacking |= answer == LINEAGE_LACKS || (answer == LINEAGE_UNKNOWN && f->diverged);
                if (lacking)
                        add_mark(side, &l->marks[i], &other->lineage);
                else if (answer == LINEAGE_HAS)
                        f->shared_ino = MAX_OF(f->shared_ino, l->marks[i].next_ino);
        }
}

void fork_find(const struct state *ours, const struct state *theirs, bool incomplete,
               struct fork *ret) {
        struct fork f = {.ours.state = ours, .theirs.state = theirs, .shared_ino = INO_ROOT + 1};
        const struct lineage *a = &ours->lineage, *b = &theirs->lineage;
        struct change_id head = lineage_head(a);

        compare_logs(&f, incomplete);
        if (hash128_equal(ours->history, theirs->history))
                f.shared_seq = ours->pos.seq;
        else if (theirs->pos.seq <= ours->pos.seq)
                f.diverged = true;
        if (!hash128_equal(a->base_history, (struct hash128){0}) &&
            hash128_equal(a->base_history, b->base_history))
                f.shared_seq = MAX_OF(f.shared_seq, a->base_seq);
        compare_marks(&f, a, b);
        compare_marks(&f, b, a);
        f.diverged = f.diverged || theirs->pos.epoch < ours->pos.epoch ||
                     next_ino(theirs) < next_ino(ours) ||
                     !sessions_may_follow(theirs->sessions, ours->sessions) ||
                     fork_lookup(&f, &head) == LINEAGE_LACKS;
        find_spans(&f, &f.ours, theirs);
        find_spans(&f, &f.theirs, ours);
        *ret = f;
}

void fork_add_overlays(struct fork *f, uint32_t node, struct change_id stable) {
        const struct lineage *l = &f->ours.state->lineage;
        const struct lineage_mark *lost = NULL;

        for (size_t i = 0; i < l->n && !lost; i++)
                if (l->marks[i].node == node && fork_lookup(f, &l->marks[i].last) == LINEAGE_LACKS)
                        lost = &l->marks[i];
        if (!lost)
                return;
        const struct lineage_mark *kept = lineage_find(&f->theirs.state->lineage, &lost->last);
        uint64_t shared_seq = fork_lookup(f, &stable) == LINEAGE_HAS ? stable.seq : 0;
        if (kept && kept->last.number < lost->last.number)
                shared_seq = MAX_OF(shared_seq, kept->last.seq);
        for (const struct lineage_mark *m = l->marks; m < l->marks + l->n; m++) {
                const struct lineage_mark *theirs =
                        lineage_find(&f->theirs.state->lineage, &m->last);
                if (!theirs || m->last.epoch != lost->last.epoch)
                        continue;
                f->unsure_ino = MAX_OF(f->unsure_ino, theirs->next_ino);
                if (m == lost || m->last.seq <= shared_seq)
                        continue;
                const struct fork_span span = {.from_ns = m->earliest_ns,
                                               .to_ns = m->latest_ns,
                                               .pos = {m->last.epoch, shared_seq + 1},
                                               .overlay = true};
                fork_add_span(&f->ours, &span);
                memmove(f->ours.spans + 1, f->ours.spans, (f->ours.n_spans - 1) * sizeof(span));
                f->ours.spans[0] = span;
                f->shared_ino = MIN_OF(f->shared_ino, kept ? kept->next_ino : lost->first_ino);
        }
}

void fork_done(struct fork *f) {
        free(f->ours.spans);
        free(f->theirs.spans);
        *f = (struct fork){0};
}

const struct fork_span *fork_changed(const struct fork_side *side, const struct attr *attr) {
        uint64_t time = lineage_time_ns(attr->ctime);
        uint64_t bit = S_ISREG(attr->mode) ? UINT64_C(1) << (attr->ino % 64) : 0;

        for (size_t i = side->n_spans; i > 0; i--) {
                const struct fork_span *span = &side->spans[i - 1];
                if (span->overlay && attr->change_seq != 0 && attr->change_seq < span->pos.seq)
                        continue;
                if ((span->from_ns <= time && time <= span->to_ns) || (span->unstamped & bit))
                        return span;
        }
        return NULL;
}

static uint64_t last_shared_seq(const struct fork *f) {
        return f->ours.n_spans > 0 ? MIN_OF(f->shared_seq, f->ours.spans[0].pos.seq - 1)
                                   : UINT64_MAX;
}

bool fork_is_exact(const struct fork *f) {
        return !f->ours.estimated && !f->theirs.estimated;
}

static bool in_shared_mark(const struct fork *f, const struct lineage *l, uint64_t time) {
        for (size_t i = 0; i < l->n && l->marks[i].last.seq <= f->shared_seq; i++)
                if (l->marks[i].earliest_ns <= time && time <= l->marks[i].latest_ns)
                        return true;
        return false;
}

bool fork_stamped(const struct fork *f, struct timestamp time) {
        const struct fork_span *span = fork_changed(&f->ours, &(struct attr){.ctime = time});

        return span && !span->overlay &&
               !in_shared_mark(f, &f->ours.state->lineage, lineage_time_ns(time)) &&
               !in_shared_mark(f, &f->theirs.state->lineage, lineage_time_ns(time));
}

bool fork_they_left_name(const struct fork *f, uint64_t key, const struct attr *attr) {
        const struct touches *t = &f->theirs.state->lineage.touches;

        return t->dropped_seq <= f->shared_seq && !touches_after(t, key, f->shared_seq) &&
               (attr->ino < f->theirs.first_ino ||
                (S_ISDIR(attr->mode) && attr->ino < f->shared_ino));
}

bool fork_they_touched(const struct fork *f, uint64_t key) {
        return fork_is_exact(f) &&
               touches_after(&f->theirs.state->lineage.touches, key, f->shared_seq);
}

bool fork_touched(const struct fork *f, uint64_t key) {
        return touches_after(&f->ours.state->lineage.touches, key, last_shared_seq(f));
}

static bool has_touches_after(const struct lineage *l, uint64_t seq) {
        return MAX_OF(l->base_seq, l->touches.dropped_seq) <= seq;
}

bool fork_both_may_have_touched(const struct fork *f, uint64_t key) {
        const struct lineage *theirs = &f->theirs.state->lineage;
        const bool they_touched = touches_after(&theirs->touches, key, f->shared_seq);

        if (fork_touched(f, key))
                return they_touched || !has_touches_after(theirs, f->shared_seq);
        return they_touched && !has_touches_after(&f->ours.state->lineage, last_shared_seq(f));
}

bool fork_tracks(const struct fork *f, const struct attr *attr) {
        return has_touches_after(&f->ours.state->lineage, last_shared_seq(f)) &&
               (attr->ino < f->ours.first_ino ||
                (S_ISDIR(attr->mode) && attr->ino < f->shared_ino));
}

bool fork_may_share(const struct fork *f, uint64_t ino) {
        bool has_all_marks = f->ours.state->lineage.base_seq <= last_shared_seq(f);

        return ino < f->shared_ino || (has_all_marks && ino < f->ours.first_ino);
}

struct fork_reuse {
        const struct fork *fork;
        uint64_t first;
};

/* An inode that we have not changed since the fork is older than it, and so are lower numbers. */
static bool skip_if_older(void *ctx, const struct tree_inode_state *inode) {
        struct fork_reuse *x = ctx;

        if (!fork_changed(&x->fork->ours, &inode->attr))
                x->first = inode->attr.ino + 1;
        return true;
}

uint64_t fork_first_reused_ino(const struct fork *f) {
        struct fork_reuse x = {.fork = f, .first = f->shared_ino};

        if (f->ours.n_spans == 0)
                return MIN_OF(next_ino(f->ours.state), next_ino(f->theirs.state));
        if (!f->ours.omits_unmarked)
                tree_each_inode(f->ours.state->tree, x.first, skip_if_older, &x);
        return x.first;
}
