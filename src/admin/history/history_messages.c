/* history_messages.c: the request `messages`; see ctl/history_protocol.h. It goes by the versions
 * that the query shows, so a user gets the messages of exactly the changes that the user sees. */
#include "history_page.h"

/* Each message is sent once per page, however many paths have its position. */
static void put_messages(struct query *q, const struct history_path *p) {
        for (size_t i = 0; i < p->n; i++) {
                const struct history_version *v = &p->versions[i];
                const char *text = g_tree_lookup(q->messages, &v->at.pos);
                /* A lost version has the position of another one, perhaps of another path. */
                if (!text || v->what == VERSION_LOST)
                        continue;
                query_put_mark(q, HISTORY_MESSAGE, "/", v->at);
                enc_text(&q->page, text);
                (void)g_tree_remove(q->messages, &v->at.pos);
        }
}

void history_answer_messages(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};
        const char *since = ctl_call_word(c, 2);

        if (!query_open(&q) || (since[0] && !query_resolve(&q, since, true, &q.from)))
                return;
        const errint_t r = history_view_messages(q.view, q.from.at.pos, &q.messages);
        query_begin_page(&q);
        if (r < 0 || g_tree_nnodes(q.messages) == 0)
                query_send_page(&q, r);
        else
                query_fill_page(&q, ctl_call_word(c, 3), put_messages);
}
