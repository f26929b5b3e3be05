/* history_pruned.c: the request `pruned`; see ctl/history_protocol.h. */
#include "history_page.h"

static void put_floor(struct query *q, const struct history_path *p) {
        if (past_is_below(p->floor, &q->from) && !query_floor_is_damage(q, p))
                query_put_mark(q, HISTORY_PRUNED, p->path, p->floor);
}

void history_answer_pruned(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};
        const char *since = ctl_call_word(c, 2);

        if (!query_open(&q) || !query_top_is_known(&q) ||
            (since[0] && !query_resolve(&q, since, true, &q.from)))
                return;
        if (!q.scope) /* a user's floors depend on the versions */
                history_view_only_floors(q.view, q.from.at.pos);
        query_begin_page(&q);
        (void)query_put_lost(&q); /* the item says it all */
        query_fill_page(&q, ctl_call_word(c, 3), put_floor);
}
