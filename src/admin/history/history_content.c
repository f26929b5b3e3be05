/* history_content.c: the requests `content` and `content-of`; see ctl/history_protocol.h. */
#include "history_scope.h"

#include "core/feed.h"

#define WORD_INO 1u /* in `content`; the others follow it */

struct wanted {
        struct path_state state;
        struct position at;
        uint64_t offset;
};

static bool parse(struct ctl_call *c, size_t first, struct wanted *ret) {
        *ret = (struct wanted){0};
        if (query_number(c, first, &ret->state.ino) &&
            query_number(c, first + 1, &ret->state.size) &&
            query_number(c, first + 2, &ret->state.check) &&
            position_parse(ctl_call_word(c, first + 3), &ret->at) == 0 &&
            query_number(c, first + 4, &ret->offset) && ret->offset <= ret->state.size)
                return true;
        ctl_call_fail(c, CTL_USAGE, "usage: history content[-of PATH] INO SIZE CHECK AT OFFSET");
        return false;
}

static errint_t read_content(const struct history_sources *s, const struct wanted *w,
                             struct blob **ret) {
        CLEANUP(blob_unrefp) struct blob *live = NULL;
        const struct state *state = shared_state_read(s->state);
        const struct position live_pos = state->pos;

        if (!tree_is_orphan(state->tree, w->state.ino))
                (void)tree_content(state->tree, w->state.ino, &live); /* it may be gone */
        shared_state_done_read(s->state);
        return history_content(s->history, &w->state, w->at, live, live_pos, ret);
}

static void send_content(struct ctl_call *c, const struct wanted *w, errint_t r,
                         const struct blob *content) {
        if (r == -ENODATA || r == -EBADMSG) { /* an empty answer: the client says which path */
                ctl_call_reply(c, CTL_OK, r == -EBADMSG ? HISTORY_DAMAGED_TEXT : "", NULL, 0);
                return;
        }
        size_t n = (size_t)MIN_OF(w->state.size - w->offset, (uint64_t)HISTORY_CONTENT_BYTES);
        cleanup_free uint8_t *bytes = r == 0 ? try_malloc(n + 1) : NULL;
        if (bytes)
                ctl_call_reply(c, CTL_OK, "", bytes, blob_read(content, w->offset, bytes, n));
        else
                (void)query_fail(c, r < 0 ? r : -ENOMEM);
}

void history_answer_content(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct wanted w;

        if (!parse(c, WORD_INO, &w))
                return;
        const errint_t r = read_content(s, &w, &content);
        send_content(c, &w, r, content);
}

static bool is_wanted(const struct wanted *w, const struct path_state *state) {
        return state->ino == w->state.ino && state->size == w->state.size &&
               state->check == w->state.check;
}

/* Sets the position to one at which the top is known to have had the content. At the caller's own,
 * the inode may have been private, and the answer would tell whether it had that content then.
 * -ENODATA: as far as the query shows, the top had another. */
static errint_t check_state(struct query *q, struct wanted *w) {
        struct history_path p;
        errint_t r = query_next(q, "", w->at, &p);

        if (r < 0 && r != -ENOENT)
                return r;
        const bool has_version = r == 0 && p.n > 0 && strcmp(p.path, q->top) == 0;
        if (!is_wanted(w, has_version ? &p.versions[0].was : &q->live))
                return -ENODATA;
        w->at = history_position(q->span.end.pos, q->live_pos);
        if (has_version)
                w->at = (struct position){p.versions[0].at.pos.epoch, p.versions[0].at.pos.seq - 1};
        return 0;
}

void history_answer_content_of(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct wanted w;

        if (!parse(c, WORD_INO + 1, &w) || !query_open(&q))
                return;
        errint_t r = check_state(&q, &w);
        if (r == -ENODATA) /* it may have been a temporary file */
                r = history_view_unfold(q.view)
                            ?: history_view_unfold_at(q.view, w.at) ?: check_state(&q, &w);
        if (r == 0)
                r = read_content(s, &w, &content);
        if (query_scope_holds(&q))
                send_content(c, &w, r, content);
}
