/* history_when.c: finds the moment that a WHEN means; see history_page.h. */
#include "history_page.h"

#include "base/utc.h"
#include "base/when.h"
#include "core/feed.h"
#include "store/timeline.h"

#include <glib.h>

static bool refuse_before(struct query *q) {
        const struct history_mark begin = q->span.begin;
        char position[POSITION_TEXT], utc[UTC_TEXT];

        position_text(begin.pos, position);
        ctl_call_fail(q->call, CTL_FAILED,
                      "that is before %s, which begins at %s (%s); "
                      "`coterie history` lists the positions since then",
                      q->begins_at_grant ? "your part of this node's history"
                                         : "this node's history",
                      position, utc_text(begin.time.sec, utc));
        return false;
}

static bool refuse_future(struct query *q) {
        char position[POSITION_TEXT], utc[UTC_TEXT];

        position_text(q->span.end.pos, position);
        ctl_call_fail(q->call, CTL_FAILED, "that is in the future; this node is at %s (%s)",
                      position, utc_text(timeline_now(history_view_timeline(q->view)).sec, utc));
        return false;
}

static bool refuse_ambiguous(struct query *q, struct position first, struct position last) {
        char from[POSITION_TEXT], to[POSITION_TEXT];

        position_text(first, from);
        position_text(last, to);
        ctl_call_fail(q->call, CTL_FAILED,
                      "that time is ambiguous, as a clock was wrong: it can mean position %s or "
                      "%s, or one between them; give a position from `coterie history`",
                      from, to);
        return false;
}

static bool resolve_time(struct query *q, struct timestamp time, bool counted, bool clamp,
                         struct past_moment *ret) {
        const struct history_mark begin = q->span.begin;
        struct history_moment first, last;
        struct position last_pos = {0};
        const enum timeline_answer answer =
                timeline_find(history_view_timeline(q->view), time, counted, &first, &last);

        *ret = (struct past_moment){.at = {begin.pos, time}};
        if (answer == TIMELINE_FUTURE)
                return refuse_future(q);
        if (answer == TIMELINE_BEFORE || !history_moment_includes(&last, begin))
                return clamp || refuse_before(q);
        errint_t r = history_view_position(q->view, &first, &ret->at.pos);
        if (r == 0)
                r = history_view_position(q->view, &last, &last_pos);
        if (r < 0)
                return query_fail(q->call, r);
        if (position_cmp(ret->at.pos, begin.pos) < 0) /* a grant's start need not have a version */
                ret->at.pos = begin.pos;
        if (position_cmp(last_pos, begin.pos) < 0)
                last_pos = begin.pos;
        ret->of_time = first;
        return position_cmp(ret->at.pos, last_pos) == 0 ||
               refuse_ambiguous(q, ret->at.pos, last_pos);
}

static bool resolve_position(struct query *q, struct position pos, bool clamp,
                             struct past_moment *ret) {
        const struct past_context context = query_context(q, q->top);
        const struct position end = q->span.end.pos;
        char text[POSITION_TEXT];

        *ret = (struct past_moment){.at.pos = pos};
        const enum past_verdict verdict = past_of_any_path(ret, &context);
        if (verdict == PAST_BEFORE_HISTORY)
                return clamp || refuse_before(q);
        if (verdict == PAST_DISCARDED) /* it may exist on the surviving side alone */
                return true;
        /* The position in `coterie status` may have a later epoch than the last operation. */
        if (position_cmp(pos, end) > 0 && pos.seq != end.seq)
                return refuse_future(q);
        errint_t r = history_view_check(q->view, pos);
        if (r != -ENOENT)
                return r == 0 || query_fail(q->call, r);
        position_text(pos, text);
        ctl_call_fail(q->call, CTL_FAILED,
                      "position %s does not exist; `coterie history` lists positions", text);
        return false;
}

bool query_resolve(struct query *q, const char *text, bool clamp, struct past_moment *ret) {
        const struct timestamp now = timeline_now(history_view_timeline(q->view));
        struct when w;
        const char *fault = when_parse(text, now.sec, now.nsec, &w);

        if (fault) {
                ctl_call_fail(q->call, CTL_USAGE, "%s", fault);
                return false;
        }
        if (w.kind == WHEN_POSITION)
                return resolve_position(q, (struct position){w.epoch, w.seq}, clamp, ret);
        return resolve_time(q, (struct timestamp){w.sec, w.nsec},
                            w.counted || g_str_has_suffix(text, HISTORY_COUNTED_ZONE), clamp, ret);
}
