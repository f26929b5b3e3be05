/* history_scope.c: see history_scope.h. */
#include "history_scope.h"

#include "common/scope.h"

static bool fail_changed(struct query *q) {
        ctl_call_fail(q->call, CTL_FAILED,
                      "root has just changed your directory or its rules; try again");
        return false;
}

static struct judgement judge(const struct query *q, const char *path) {
        if (!history_path_is_merged(path))
                return delegation_judge(scope_delegation(q->scope), path);
        g_autofree char *directory = g_path_get_dirname(path);
        return delegation_judge(scope_delegation(q->scope), directory);
}

/* The earliest start of the grants below the top. False: there is none. */
static bool find_start_below(const struct query *q, struct history_mark *ret) {
        const struct delegation *d = scope_delegation(q->scope);
        bool found = false;

        for (size_t i = 0; txn_path_check(q->top) == 0 && i < delegation_count(d); i++) {
                struct history_mark start;
                if (!history_path_within(delegation_grant(d, i)->top, q->top) ||
                    !scope_grant_start(q->scope, i, &start))
                        continue;
                if (!found || position_cmp(start.pos, ret->pos) < 0)
                        *ret = start;
                found = true;
        }
        return found;
}

static void begin_at(struct query *q, struct history_mark start) {
        q->begins_at_grant = position_cmp(start.pos, q->span.begin.pos) > 0;
        if (q->begins_at_grant)
                history_span_begin_at(&q->span, start);
}

bool query_scope_open(struct query *q) {
        q->scope = scope_new(q->sources->state, q->sources->history, ctl_call_peer(q->call).uid);
        q->shown = g_array_new(FALSE, FALSE, sizeof(struct history_version));
        const struct judgement j = delegation_judge(scope_delegation(q->scope), q->top);
        struct history_mark start;

        if (j.verdict == DELEGATION_NO_RULE && find_start_below(q, &start)) {
                q->live.xattrs_len = 0; /* the user may have no right to read that directory */
        } else if (j.verdict != DELEGATION_PERMITTED) {
                scope_refuse(q->call, q->sources->state, scope_delegation(q->scope), q->top, q->top,
                             j);
                return false;
        } else if (!scope_grant_start(q->scope, j.grant, &start)) {
                return fail_changed(q);
        }
        /* The top's present state was read before the scope. */
        if (position_cmp(start.pos, history_position(q->span.end.pos, q->live_pos)) > 0)
                return fail_changed(q);
        begin_at(q, start);
        return true;
}

bool query_scope_permits(const struct query *q, const char *path) {
        if (!q->scope)
                return true;
        const struct judgement j = delegation_judge(scope_delegation(q->scope), path);
        return j.verdict == DELEGATION_PERMITTED &&
               scope_grant_start(q->scope, j.grant, &(struct history_mark){0});
}

bool query_scope_holds(struct query *q) {
        return !q->scope || scope_still_holds(q->scope) || fail_changed(q);
}

/* --- paths */

/* Moves the cursor, which is at a path that is not shown, to just before the next path that may be.
 * In byte order, other names can lie between a top and what is below it. False: there is none. */
static bool skip_to_grant(const struct query *q, GString *cursor) {
        const struct delegation *d = scope_delegation(q->scope);
        g_autofree char *nearest = NULL;

        for (size_t i = 0; i < delegation_count(d); i++) {
                const char *top = delegation_grant(d, i)->top;
                g_autofree char *start = strcmp(cursor->str, top) < 0
                                                 ? g_strndup(top, strlen(top) - 1)
                                                 : g_strconcat(top, "/", NULL);
                if (g_str_has_prefix(cursor->str, start))
                        return true;
                if (strcmp(start, cursor->str) > 0 && (!nearest || strcmp(start, nearest) < 0)) {
                        g_free(nearest);
                        nearest = g_steal_pointer(&start);
                }
        }
        if (nearest)
                g_string_assign(cursor, nearest);
        return nearest != NULL;
}

/* A rename keeps its direction, so that an undo can refuse it. */
static void hide_other_name(const struct query *q, const char *path, struct history_version *v) {
        if (v->other_len == 0)
                return;
        g_autofree char *other = v->temp_states_len > 0 ? history_temporary_path(v, path)
                                                        : g_strndup(v->other, v->other_len);
        struct position first = history_temporary_before(v);
        first.seq++;
        if (scope_shows(q->scope, other, strlen(other), first))
                return;
        if (v->temp_states_len > 0)
                v->what &= ~(unsigned)VERSION_MOVED_IN;
        v->other_len = v->temp_states_len = 0;
}

static void show_since(struct query *q, struct history_mark start, struct history_path *p) {
        const bool by_damage = query_floor_is_damage(q, p);

        g_array_set_size(q->shown, 0);
        for (size_t i = 0; i < p->n; i++) {
                struct history_version v = p->versions[i];
                if (position_cmp(v.at.pos, start.pos) <= 0)
                        continue;
                hide_other_name(q, p->path, &v);
                g_array_append_val(q->shown, v);
        }
        p->versions = (const void *)q->shown->data;
        p->n = q->shown->len;
        /* A floor makes a query name the path, which may have been gone before the user came. */
        if (position_cmp(p->floor.pos, start.pos) <= 0 ||
            (by_damage && p->n == 0 && strcmp(p->path, q->top) != 0))
                p->floor = (struct history_mark){0};
        if (q->compares && p->n > 0 && p->floor.pos.seq == 0 &&
            position_cmp(start.pos, q->span.begin.pos) > 0)
                p->floor = start; /* of one among several grants */
}

/* A lost version has the position of the next sound one, so it may be from before the hand-over. */
static bool may_be_unknown_to_user(const struct query *q, const struct history_path *p) {
        struct path_state live;

        for (size_t i = 0; i < p->n; i++)
                if (p->versions[i].what != VERSION_LOST)
                        return false;
        if (p->n == 0 || strcmp(p->path, q->top) == 0)
                return false;
        tree_path_state(shared_state_read(q->sources->state)->tree, p->path, &live);
        shared_state_done_read(q->sources->state);
        return live.ino == 0;
}

errint_t query_scope_next(struct query *q, const char *cursor, struct position after,
                          struct history_path *ret) {
        g_autoptr(GString) at = g_string_new(cursor);

        if (position_cmp(after, q->span.begin.pos) < 0)
                after = q->span.begin.pos;
        for (;;) {
                struct history_mark start;
                errint_t r = history_view_next(q->view, at->str, after, ret);
                if (r < 0)
                        return r;
                const struct judgement j = judge(q, ret->path);
                if (j.verdict == DELEGATION_PERMITTED &&
                    scope_grant_start(q->scope, j.grant, &start)) {
                        show_since(q, start, ret);
                        return may_be_unknown_to_user(q, ret) ? -EBADMSG : 0;
                }
                g_string_assign(at, ret->path);
                if (!skip_to_grant(q, at))
                        return -ENOENT;
        }
}

void query_scope_put_state(struct query *q, const struct path_state *state) {
        CLEANUP(enc_done) struct enc xattrs;
        struct path_state shown = *state;

        enc_init(&xattrs, CTL_REPLY_MAX);
        delegation_readable_xattrs(state->xattrs, state->xattrs_len, &xattrs);
        shown.xattrs = xattrs.data;
        shown.xattrs_len = xattrs.len;
        history_state_encode(&shown, 0, &q->page);
}
