/* history_unfinished.c: the request `unfinished`; see ctl/history_protocol.h. */
#include "history_page.h"

#include <sys/stat.h>

#define SHORT_LIFE_SECONDS 60 /* of a temporary file or a backup that is part of a save */

/* Whether `next` is where one process is done with a name that it has used for a save: it renames
 * the file that it has made, or deletes the one that it has set aside. */
static bool ends_short_life(const struct history_version *first,
                            const struct history_version *next) {
        const bool was_temporary = first->what == VERSION_CREATED && next->what & VERSION_MOVED_OUT;
        const bool was_backup = first->what & VERSION_MOVED_IN && first->temp_states_len == 0 &&
                                next->what == VERSION_DELETED;

        return (was_temporary || was_backup) && S_ISREG(next->was.mode) &&
               history_same_process(first, next) &&
               next->at.time.sec <= first->at.time.sec + SHORT_LIFE_SECONDS;
}

static void put_unfinished(struct query *q, const struct history_path *p) {
        const struct position at = q->to.at.pos;
        const bool below = strcmp(p->path, q->top) != 0; /* so the names beside it count too */
        size_t next = 0;

        while (next < p->n && position_cmp(p->versions[next].at.pos, at) <= 0)
                next++;
        if (next == p->n || p->versions[next].what == VERSION_LOST)
                return;
        size_t first = next > 0 && p->versions[next].step_back == 0 ? next - 1 : next;
        while (first > 0 && p->versions[first].step_back > 0)
                first--;
        if (p->versions[next].step_back == 0 &&
            !(below && ends_short_life(&p->versions[first], &p->versions[next])))
                first = next;

        const struct history_version *v = &p->versions[first];
        struct position before = {v->at.pos.epoch, v->at.pos.seq - 1};
        size_t last = next;
        while (last + 1 < p->n && p->versions[last + 1].step_back > 0)
                last++;
        for (size_t i = first; below && i <= last; i++)
                if (history_temporary_before(&p->versions[i]).seq < before.seq)
                        before = history_temporary_before(&p->versions[i]);
        if (before.seq < at.seq)
                query_put_mark(q, HISTORY_UNFINISHED, p->path,
                               (struct history_mark){.pos = before});
}

void history_answer_unfinished(const struct history_sources *s, struct ctl_call *c) {
        CLEANUP(query_done) struct query q = {.sources = s, .call = c};

        if (!query_open(&q) || !query_resolve(&q, ctl_call_word(c, 2), false, &q.to))
                return;
        query_begin_page(&q);
        q.from = q.to;
        history_view_look_back(q.view);
        query_fill_page(&q, ctl_call_word(c, 3), put_unfinished);
}
