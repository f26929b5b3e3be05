/* history_compare.c: the requests `compare`, `state` and `arrivals`; see ctl/history_protocol.h. */
#include "history_scope.h"

#include <glib.h>
#include <sys/stat.h>

/* The top with all its versions, or as a path without a row. */
static errint_t find_top(struct query *q, struct history_path *ret) {
        errint_t r = query_next(q, "", (struct position){0}, ret);

        if (r < 0 || strcmp(ret->path, q->top) != 0)
                *ret = (struct history_path){.path = q->top, .floor = history_view_lost(q->view)};
        return r == -ENOENT ? 0 : r;
}

/* The top may have had a row that was merged, unless its own goes back to FROM. Even then, the
 * paths below it may. */
static bool find_merged(struct query *q) {
        struct history_merged above;
        struct history_path p;
        errint_t r = history_merged_above(q->sources->history, q->top, &above);

        if (r < 0 || (above.any.pos.seq == 0 && above.deleted.pos.seq == 0))
                return r == 0 || query_fail(q->call, r);
        r = query_next(q, "", (struct position){0}, &p);
        if (r < 0 && r != -ENOENT)
                return query_fail(q->call, r);
        const struct history_version *oldest =
                r == 0 && p.n > 0 && strcmp(p.path, q->top) == 0 ? p.versions : NULL;
        if (oldest && position_cmp(oldest->at.pos, q->from.at.pos) <= 0) {
                if (S_ISDIR(q->live.mode) || S_ISDIR(p.versions[p.n - 1].was.mode))
                        q->merged = above.any;
                return true;
        }
        const bool existed = (oldest ? oldest->was.mode : q->live.mode) != 0;
        q->merged = existed || position_cmp(above.any.pos, above.deleted.pos) > 0 ? above.any
                                                                                  : above.deleted;
        return true;
}

static void put_side(struct query *q, enum past_verdict verdict, unsigned flags,
                     const struct path_state *state, struct position at) {
        const bool known = past_has_state(verdict);

        enc_u8(&q->page, known ? (uint8_t)(HISTORY_SIDE_KNOWN | flags) : 0);
        if (known && q->scope)
                query_scope_put_state(q, state);
        else
                history_state_encode(known ? state : &(struct path_state){0}, 0, &q->page);
        history_mark_encode((struct history_mark){.pos = at, .time.sec = verdict}, &q->page);
}

static void put_past(struct query *q, const char *path, struct past_answer past, unsigned flags) {
        const struct position end = q->span.end.pos;
        struct path_state now;

        if (past.next) {
                /* Not the moment itself: pruned versions may lie between that and a given time. */
                const struct position at = past.next->at.pos;
                put_side(q, past.verdict, flags, &past.next->was,
                         (struct position){at.epoch, at.seq - 1});
                return;
        }
        if (strcmp(path, q->top) == 0) {
                put_side(q, past.verdict, flags, &q->live, history_position(end, q->live_pos));
                return;
        }
        const struct state *state = shared_state_read(q->sources->state);
        tree_path_state(state->tree, path, &now);
        put_side(q, past.verdict, flags, &now, history_position(end, state->pos));
        shared_state_done_read(q->sources->state);
}

static bool was_renamed_to(const struct history_path *p, struct position since) {
        for (const struct history_version *v = p->versions; v < p->versions + p->n; v++)
                if (v->what & VERSION_MOVED_IN && v->temp_states_len == 0 &&
                    position_cmp(v->at.pos, since) > 0)
                        return true;
        return false;
}

/* A folded save says nothing of a name outside its own steps. */
static void put_temporaries(struct query *q, const struct history_path *p) {
        for (const struct history_version *v = p->versions; v < p->versions + p->n; v++) {
                struct path_state from = {0}, to = {0};
                const bool at_from = history_temporary_at(v, q->from.at.pos, &from);
                const bool at_to = history_temporary_at(v, q->to.at.pos, &to);
                if (!at_from && !at_to)
                        continue;
                g_autofree char *path = history_temporary_path(v, p->path);
                query_begin_item(q, HISTORY_TEMPORARY, path, strlen(path));
                put_side(q, at_from ? PAST_KNOWN : PAST_PRUNED, 0, &from, q->from.at.pos);
                put_side(q, at_to ? PAST_KNOWN : PAST_PRUNED, 0, &to, q->to.at.pos);
        }
}

static struct past_answer past_at(const struct query *q, const struct history_path *p,
                                  const struct past_moment *m) {
        const struct past_context context = query_context(q, p->path);

        return m == &q->to && q->to_is_present ? (struct past_answer){} : past_of(p, m, &context);
}

static void put_states(struct query *q, const struct history_path *p) {
        const bool is_top = strcmp(p->path, q->top) == 0;

        if (p->n == 0 && !past_is_below(p->floor, &q->from) && !is_top)
                return;
        const struct past_answer from = past_at(q, p, &q->from), to = past_at(q, p, &q->to);
        query_begin_item(q, HISTORY_STATES, p->path, strlen(p->path));
        put_past(q, p->path, from, 0);
        put_past(q, p->path, to, was_renamed_to(p, q->from.at.pos) ? HISTORY_SIDE_RENAMED : 0);
        if (q->with_temporaries && !is_top && from.verdict != PAST_DISCARDED &&
            to.verdict != PAST_DISCARDED)
                put_temporaries(q, p);
}

/* Without a row, the top is not among the paths of the page. */
static void put_top_if_doubtful(struct query *q, bool has_lost_paths) {
        const struct history_path bare = {.path = q->top};
        struct history_path top;

        if ((has_lost_paths || q->merged.pos.seq != 0 ||
             !past_has_state(past_at(q, &bare, &q->from).verdict) ||
             !past_has_state(past_at(q, &bare, &q->to).verdict)) &&
            find_top(q, &top) == 0 && top.path == q->top)
                put_states(q, &top);
}

void history_answer_compare(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c, .compares = true};
        const char *from = ctl_call_word(c, 2), *to = ctl_call_word(c, 3);
        const char *cursor = ctl_call_word(c, ctl_call_count(c) - 1);

        if (ctl_call_count(c) > 5 && !query_take_parts(&q, ctl_call_word(c, 4)))
                return;
        if (!query_open(&q) || !query_top_is_known(&q))
                return;
        q.to = (struct past_moment){.at.pos = q.span.end.pos};
        q.to_is_present = to[0] == '\0';
        q.with_temporaries = from[0] != '\0';
        if ((to[0] && !query_resolve(&q, to, false, &q.to)) ||
            !(from[0] ? query_resolve(&q, from, false, &q.from) : query_resolve_last_change(&q)) ||
            !query_unfold_if_absent(&q))
                return;
        if (position_cmp(q.from.at.pos, q.to.at.pos) > 0 && !q.to_is_present) {
                ctl_call_fail(c, CTL_USAGE, "--from is later than --to; swap them");
                return;
        }
        if (!find_merged(&q))
                return;
        query_begin_page(&q);
        const bool has_lost_paths = query_put_lost(&q);
        if (!cursor[0])
                put_top_if_doubtful(&q, has_lost_paths);
        query_fill_page(&q, cursor, put_states);
}

void history_answer_state(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c, .to_is_present = true};
        struct history_path p;

        if (!query_open(&q) || !query_top_is_known(&q) ||
            !query_resolve(&q, ctl_call_word(c, 2), false, &q.from) || !find_merged(&q) ||
            !query_unfold_if_absent(&q))
                return;
        errint_t r = find_top(&q, &p);
        query_begin_page(&q);
        put_states(&q, &p);
        query_send_page(&q, r);
}

/* The inode that version i left at the path. */
static uint64_t inode_after(struct query *q, const struct history_path *p, size_t i) {
        struct path_state now;

        if (i + 1 < p->n)
                return p->versions[i + 1].was.ino;
        tree_path_state(shared_state_read(q->sources->state)->tree, p->path, &now);
        shared_state_done_read(q->sources->state);
        return now.ino;
}

static void put_arrivals(struct query *q, const struct history_path *p) {
        for (size_t i = 0; i < p->n; i++) {
                const struct history_version *v = &p->versions[i];
                if (!(v->what & VERSION_MOVED_IN) || v->temp_states_len > 0 || v->other_len == 0)
                        continue;
                g_autofree char *origin = g_strndup(v->other, v->other_len);
                if (!history_excludes(q->settings.history_exclude, origin))
                        continue;
                query_begin_item(q, HISTORY_ARRIVAL, origin, strlen(origin));
                enc_u64(&q->page, inode_after(q, p, i));
        }
}

void history_answer_arrivals(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};

        if (!query_open(&q) || !query_resolve(&q, ctl_call_word(c, 2), false, &q.from))
                return;
        query_begin_page(&q);
        query_fill_page(&q, ctl_call_word(c, 3), put_arrivals);
}
