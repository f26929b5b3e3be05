/* history_content.c: the requests `content`, `content-of` and `contents`; see
 * ctl/history_protocol.h. */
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

/* No other path lies between the cursor and this one, unless it has bytes that are not UTF-8. */
static errint_t find_path(struct query *q, const char *path, struct position after,
                          struct history_path *ret) {
        g_autofree char *cursor = g_strconcat(path, "\xff", NULL);

        cursor[strlen(path) - 1]--;
        errint_t r = query_next(q, cursor, after, ret);
        while (r == 0 && strcmp(ret->path, path) < 0)
                r = query_next(q, ret->path, after, ret);
        return r == 0 && strcmp(ret->path, path) != 0 ? -ENOENT : r;
}

/* Sets the position to one at which the path is known to have had the content. At the caller's own,
 * the inode may have been private, and the answer would tell whether it had that content then.
 * -ENODATA: as far as the query shows, the path had another. */
static errint_t check_state(struct query *q, const char *path, struct wanted *w) {
        struct history_path p;
        struct path_state live;

        if (!query_scope_permits(q, path))
                return -ENODATA;
        const struct state *state = shared_state_read(q->sources->state);
        const struct position live_pos = history_position(q->span.end.pos, state->pos);
        tree_path_state(state->tree, path, &live);
        shared_state_done_read(q->sources->state);
        if (is_wanted(w, &live)) {
                w->at = live_pos;
                return 0;
        }
        errint_t r = find_path(q, path, w->at, &p);
        if (r < 0 && r != -ENOENT)
                return r;
        if (r < 0 || p.n == 0 || !is_wanted(w, &p.versions[0].was))
                return -ENODATA;
        w->at = (struct position){p.versions[0].at.pos.epoch, p.versions[0].at.pos.seq - 1};
        return 0;
}

void history_answer_content_of(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct wanted w;

        if (!parse(c, WORD_INO + 1, &w) || !query_open(&q))
                return;
        errint_t r = check_state(&q, q.top, &w);
        if (r == -ENODATA) /* it may have been a temporary file */
                r = history_view_unfold(q.view)
                            ?: history_view_unfold_at(q.view, w.at) ?: check_state(&q, q.top, &w);
        if (r == 0)
                r = read_content(s, &w, &content);
        if (query_scope_holds(&q))
                send_content(c, &w, r, content);
}

/* Nothing, if it cannot be had. A request for that one alone says why. */
static void put_content(struct query *q, const char *path, struct wanted *w) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        const bool fits =
                w->state.size <= HISTORY_CONTENT_BYTES - MIN_OF(q->page.len, HISTORY_CONTENT_BYTES);

        if (!fits || (q->scope && check_state(q, path, w) < 0) ||
            read_content(q->sources, w, &content) < 0) {
                enc_bytes(&q->page, "", 0);
                return;
        }
        cleanup_free uint8_t *bytes = xmalloc(w->state.size + 1);
        enc_bytes(&q->page, bytes, blob_read(content, 0, bytes, w->state.size));
}

void history_answer_contents(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};
        gsize len = 0;
        g_autofree guchar *list = g_base64_decode(ctl_call_word(c, 2), &len);
        struct dec d;

        if (!ctl_call_peer(c).reader)
                enc_init(&q.page, CTL_REPLY_MAX - 2 * CTL_MESSAGE_MAX); /* it needs no view */
        else if (!query_open(&q))
                return;
        for (dec_init(&d, list, len); d.err == 0 && dec_left(&d) > 0;) {
                g_autofree char *path = dec_text(&d, LIMIT_PATH);
                struct wanted w = {0};
                w.state.ino = dec_varint(&d);
                w.state.size = dec_varint(&d);
                w.state.check = dec_u64(&d);
                w.at.epoch = dec_varint(&d);
                w.at.seq = dec_varint(&d);
                if (d.err == 0)
                        put_content(&q, path, &w);
        }
        query_send_page(&q, d.err < 0 ? -EINVAL : 0);
}
