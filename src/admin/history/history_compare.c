/* history_compare.c: the requests `compare`, `state` and `arrivals`; see ctl/history_protocol.h. */
#include "history_scope.h"

#include "base/scratch.h"

#include <glib.h>
#include <sys/stat.h>

/* The top as the view has it, or as a path without a row. */
static errint_t find_top(struct query *q, struct history_path *ret) {
        errint_t r = query_next(q, "", q->from.at.pos, ret);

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

static void put_side(struct query *q, bool known, const struct path_state *state,
                     struct position at) {
        enc_u8(&q->page, known);
        if (known && q->scope)
                query_scope_put_state(q, state);
        else
                history_state_encode(known ? state : &(struct path_state){0}, 0, &q->page);
        history_mark_encode((struct history_mark){.pos = at}, &q->page);
}

static void put_present(struct query *q, const char *path) {
        const struct position end = q->span.end.pos;
        struct path_state now;

        if (strcmp(path, q->top) == 0) {
                put_side(q, true, &q->live, history_position(end, q->live_pos));
                return;
        }
        const struct state *state = shared_state_read(q->sources->state);
        tree_path_state(state->tree, path, &now);
        put_side(q, true, &now, history_position(end, state->pos));
        shared_state_done_read(q->sources->state);
}

/* A folded save tells what its temporary name had, but not for how long that was free before. */
static bool may_hide_earlier_use(const struct history_version *first, const struct moment *m) {
        return first->in_gap && first->was.mode == 0 && first->at.pos.seq != m->at.pos.seq + 1;
}

static void put_state(struct query *q, const struct history_path *p, const struct moment *m) {
        const struct history_version *first = NULL;
        bool known = m->present || !query_is_pruned(p, m);

        if (!m->present && strcmp(p->path, q->top) == 0)
                known = known && !query_is_pruned(&(struct history_path){.floor = q->merged}, m);

        for (size_t i = p->n; !m->present && i-- > 0;) {
                if (position_cmp(p->versions[i].at.pos, m->at.pos) <= 0)
                        break;
                first = &p->versions[i];
                known = known && (first->what == VERSION_LOST || !(first->what & VERSION_TOO_DEEP));
        }
        known = known && !(first && (first->what == VERSION_LOST || history_follows_gap(first)));
        known = known && !(first && may_hide_earlier_use(first, m));
        /* Of a scratch file, only what an earlier release has recorded is known. */
        if (!first && !m->present && strcmp(p->path, q->top) == 0 && !S_ISDIR(q->live.mode))
                known = known && !scratch_matches(p->path);
        /* The step before it was dropped from a long save. */
        known = known && !(first && first->step_back > 0 &&
                           m->at.pos.seq < first->at.pos.seq - first->step_back);
        if (first || !known) {
                /* Not the moment itself: pruned versions may lie between that and a given time. */
                struct position before = first ? first->at.pos : m->at.pos;
                before.seq -= first != NULL;
                put_side(q, known, first ? &first->was : NULL, before);
        } else {
                put_present(q, p->path);
        }
}

static void put_damage(struct query *q, const struct history_path *p, const struct moment *m) {
        size_t i = 0;

        while (i < p->n && position_cmp(p->versions[i].at.pos, m->at.pos) <= 0)
                i++;
        if (!m->present && query_is_pruned(p, m) && query_floor_is_damage(q, p))
                query_put_mark(q, HISTORY_DAMAGED, p->path, p->floor);
        else if (!m->present && i < p->n && p->versions[i].what == VERSION_LOST)
                query_put_mark(q, HISTORY_DAMAGED, p->path, p->versions[i].at);
}

static bool was_renamed_to(const struct history_path *p) {
        for (size_t i = 0; i < p->n; i++)
                if (p->versions[i].what & VERSION_MOVED_IN && p->versions[i].temp_states_len == 0)
                        return true;
        return false;
}

/* A version says exactly what its path was just before it. */
static bool may_have_been_temporary(const struct query *q, const struct history_path *p) {
        const struct position at = q->from.at.pos;

        if (strcmp(p->path, q->top) != 0 || !history_view_may_lack_temporary(q->view, at))
                return false;
        if (p->n == 0)
                return q->live.mode == 0;
        return p->versions[0].was.mode == 0 && p->versions[0].at.pos.seq != at.seq + 1;
}

static void add_side_flag(struct query *q, size_t offset, unsigned flag) {
        if (q->page.err == 0 && q->page.data[offset] != 0) /* the side is known */
                q->page.data[offset] |= (uint8_t)flag;
}

static void put_states(struct query *q, const struct history_path *p) {
        if (p->n == 0 && !query_is_pruned(p, &q->from) && strcmp(p->path, q->top) != 0)
                return;
        put_damage(q, p, &q->from);
        put_damage(q, p, &q->to);
        query_begin_item(q, HISTORY_STATES, p->path, strlen(p->path));
        const size_t from_flags = q->page.len;
        put_state(q, p, &q->from);
        if (may_have_been_temporary(q, p))
                add_side_flag(q, from_flags, HISTORY_SIDE_MAYBE_TEMPORARY);
        const size_t to_flags = q->page.len;
        put_state(q, p, &q->to);
        if (was_renamed_to(p))
                add_side_flag(q, to_flags, HISTORY_SIDE_RENAMED);
        for (size_t i = 0; q->with_temporaries && i < p->n; i++) {
                const struct history_version *v = &p->versions[i];
                struct path_state from = {0}, to = {0};
                bool at_from = history_temporary_at(v, q->from.at.pos, &from);
                bool at_to = history_temporary_at(v, q->to.at.pos, &to);
                if ((!at_from && !at_to) || strcmp(p->path, q->top) == 0)
                        continue;
                g_autofree char *path = history_temporary_path(v, p->path);
                query_begin_item(q, HISTORY_TEMPORARY, path, strlen(path));
                put_side(q, at_from, &from, q->from.at.pos);
                put_side(q, at_to, &to, q->to.at.pos);
        }
}

void history_answer_compare(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c, .compares = true};
        const char *from = ctl_call_word(c, 2), *to = ctl_call_word(c, 3);

        if (!query_open(&q) || !query_top_is_known(&q))
                return;
        q.to = (struct moment){.at.pos = q.span.end.pos, .present = true};
        q.with_temporaries = from[0] != '\0';
        if ((to[0] && !query_resolve(&q, to, false, &q.to)) ||
            !(from[0] ? query_resolve(&q, from, false, &q.from) : query_resolve_last_change(&q)) ||
            !query_unfold_if_absent(&q))
                return;
        if (position_cmp(q.from.at.pos, q.to.at.pos) > 0 && !q.to.present) {
                ctl_call_fail(c, CTL_USAGE, "--from is later than --to; swap them");
                return;
        }
        if (!find_merged(&q))
                return;
        query_begin_page(&q);
        struct history_path top;
        if ((query_put_lost(&q) || q.merged.pos.seq != 0) && !ctl_call_word(c, 4)[0] &&
            find_top(&q, &top) == 0 && top.path == q.top)
                put_states(&q, &top); /* it has no row, so the page would lack it */
        query_fill_page(&q, ctl_call_word(c, 4), put_states);
}

void history_answer_state(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c, .to.present = true};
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
