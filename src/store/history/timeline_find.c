/* timeline_find.c: from times and ages to moments; see store/timeline.h. */
#include "timeline_private.h"

bool history_moment_includes(const struct history_moment *m, struct history_mark mark) {
        return position_cmp(mark.pos, m->after) <= 0 ||
               (position_cmp(mark.pos, m->last) <= 0 && timestamp_cmp(mark.time, m->time) <= 0);
}

struct timestamp timeline_now(const struct timeline *t) {
        return timeline_timestamp(MAX_OF(t->last.wall, era_at(t, t->eras->len - 1)->end));
}

/* A time within an era; -1 is before all of its operations, and INT64_MAX after them. */
struct point {
        guint era;
        int64_t time;
};

static struct history_moment moment_at(const struct timeline *t, struct point p) {
        const struct position after = era_at(t, p.era)->after;
        const struct position last = p.era + 1 < t->eras->len
                                             ? era_at(t, p.era + 1)->after
                                             : (struct position){UINT64_MAX, UINT64_MAX};

        if (p.time < 0)
                return (struct history_moment){after, after, {0}};
        return (struct history_moment){p.time == INT64_MAX ? last : after, last,
                                       timeline_timestamp(p.time)};
}

bool timeline_expired(const struct timeline *t, uint64_t age_s, struct history_moment *ret,
                      struct timestamp *ret_begin) {
        for (guint i = t->eras->len; i-- > 0;) {
                const struct era *e = era_at(t, i);
                const int64_t within = seconds_ns(age_s) - (t->running - e->running);
                if (within > (e->kind == ERA_MEASURED ? e->end - e->begin : 0))
                        continue;
                const bool whole = within <= 0 && i + 1 < t->eras->len;
                *ret = moment_at(t, (struct point){i, whole ? INT64_MAX : e->end - within});
                ret->time = timeline_timestamp(whole ? e->end : e->end - within);
                *ret_begin = whole || i == 0 ? ret->time : timeline_timestamp(e[-1].end);
                return true;
        }
        return false;
}

/* The earliest and the latest point that were seen. */
struct timeline_range {
        struct point first, last;
        bool any;
};

static bool is_before(struct point a, struct point b) {
        return a.era != b.era ? a.era < b.era : a.time < b.time;
}

static void widen(struct timeline_range *r, struct point p) {
        if (!r->any || is_before(p, r->first))
                r->first = p;
        if (!r->any || is_before(r->last, p))
                r->last = p;
        r->any = true;
}

/* An era without times lasts until the next one in time begins. */
static int64_t end_of(const struct timeline *t, guint i) {
        const struct era *e = era_at(t, i);
        int64_t next = INT64_MAX;

        if (i + 1 == t->eras->len)
                return add_clamped(e->end, SLACK_NS);
        for (guint k = i + 1; e->kind == ERA_UNTIMED && k < t->eras->len; k++) {
                const struct era *later = era_at(t, k);
                const int64_t begin =
                        time_plus(later->begin, add_clamped(later->correction, -e->correction));
                next = begin >= e->end ? MIN_OF(next, begin) : next;
        }
        return next < INT64_MAX ? next : e->end;
}

static void try_era(const struct timeline *t, guint i, int64_t time, struct timeline_range *r) {
        const struct era *e = era_at(t, i);

        if (time < e->begin || time > end_of(t, i))
                return;
        if (e->kind != ERA_UNTIMED) {
                widen(r, (struct point){i, time});
                return;
        }
        widen(r, (struct point){i, -1});
        widen(r, (struct point){i, INT64_MAX});
}

/* For how long the node had watched its clock in this boot when a measured era began. */
static int64_t watched_before(const struct timeline *t, guint i) {
        const struct era *e = era_at(t, i);

        while (i > 0 && era_at(t, i - 1)->boot == e->boot)
                i--;
        return time_plus(e->running - (i > 0 ? era_at(t, i - 1)->running : 0), e->begin - e->end);
}

/* A borrowed era ends with its last operation, but the clock went on until the next era began. It
 * may have been stepped meanwhile, so the settings of both eras count. */
static void try_gap_before(const struct timeline *t, guint i, int64_t time, bool counted,
                           struct timeline_range *r) {
        const struct era *e = era_at(t, i), *before = era_at(t, i - 1);

        if (before->kind != ERA_BORROWED || e->kind != ERA_MEASURED || before->boot != e->boot)
                return;
        const int64_t end = time_plus(e->begin, e->correction);
        const int64_t begin =
                MAX_OF(time_plus(before->end, before->correction), end - watched_before(t, i));
        const int64_t corrections[] = {0, before->correction, e->correction};

        for (size_t k = 0; k < (counted ? 1 : ARRAY_LEN(corrections)); k++) {
                const int64_t corrected = add_clamped(time, corrections[k]);
                if (begin < corrected && corrected < end) {
                        widen(r, (struct point){i - 1, INT64_MAX});
                        widen(r, (struct point){i, -1});
                }
        }
}

/* The node was not running then. The eras that are nearest in time should be neighbors. */
static enum timeline_answer try_between(const struct timeline *t, int64_t time, bool corrected,
                                        struct timeline_range *r) {
        int64_t since = INT64_MAX, until = INT64_MAX;
        guint earlier = G_MAXUINT, later = G_MAXUINT;

        for (guint i = 0; i < t->eras->len; i++) {
                const struct era *e = era_at(t, i);
                const int64_t end = time_plus(e->end, corrected ? e->correction : 0);
                const int64_t begin = time_plus(e->begin, corrected ? e->correction : 0);
                if (end <= time && time - end <= since) {
                        since = time - end;
                        earlier = i;
                } else if (begin > time && begin - time < until) {
                        until = begin - time;
                        later = i;
                }
        }
        if ((corrected && time > t->last.wall) || earlier == G_MAXUINT || later == G_MAXUINT)
                return time > t->last.wall ? TIMELINE_FUTURE : TIMELINE_BEFORE;
        widen(r, (struct point){earlier, INT64_MAX});
        widen(r, (struct point){later, -1});
        return TIMELINE_FOUND;
}

/* Likewise by the clock as it was set then. A time that a step has skipped does not count. */
static bool was_shown_between(const struct timeline *t, int64_t time, struct timeline_range *r) {
        return try_between(t, time, false, r) == TIMELINE_FOUND &&
               r->first.era + 1 == r->last.era && r->first.time == INT64_MAX &&
               (era_at(t, r->first.era)->kind != ERA_MEASURED ||
                era_at(t, r->first.era)->boot != era_at(t, r->last.era)->boot);
}

/* If a boot began with an earlier time than an era before it ended with, nothing says how long ago
 * that era was. */
static void doubt_earlier_boot(const struct timeline *t, struct timeline_range *r) {
        const struct era *found = era_at(t, r->first.era);
        guint first = r->first.era;

        while (first + 1 < t->eras->len && era_at(t, first)->boot != t->boots)
                first++;
        const struct era *e = era_at(t, first);
        if (e != found &&
            time_plus(e->begin, e->correction) < time_plus(found->end, found->correction))
                widen(r, (struct point){first, -1});
}

enum timeline_answer timeline_find(const struct timeline *t, struct timestamp time, bool counted,
                                   struct history_moment *ret_first,
                                   struct history_moment *ret_last) {
        const int64_t ns = timeline_ns(time);
        struct timeline_range r = {0};

        for (guint i = 0; i < t->eras->len; i++) {
                const struct era *e = era_at(t, i);
                if (!counted)
                        try_era(t, i, ns, &r);
                try_era(t, i, add_clamped(ns, -e->correction), &r);
                if (i > 0)
                        try_gap_before(t, i, ns, counted, &r);
                /* Within this boot, the count is exact. */
                if (counted && e->boot != t->boots && i + 1 < t->eras->len &&
                    e[1].boot == t->boots && ns >= time_plus(e[1].begin, e[1].correction))
                        r.any = false;
        }
        const enum timeline_answer answer = r.any ? TIMELINE_FOUND : try_between(t, ns, true, &r);
        if (answer != TIMELINE_FOUND && (counted || !was_shown_between(t, ns, &r)))
                return answer;
        if (counted)
                doubt_earlier_boot(t, &r);
        *ret_first = moment_at(t, r.first);
        *ret_last = moment_at(t, r.last);
        return TIMELINE_FOUND;
}
