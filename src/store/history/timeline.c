/* timeline.c: recording and storing the timeline; see store/timeline.h. */
#include "timeline_private.h"

#define FORMAT_VERSION 2u              /* version 1 has no epochs */
#define FORMAT_FORKS   3u              /* instead, while there are any */
#define STEP_NS        (SECOND_NS / 2) /* the least that counts as a step of the clock */
/* A writer's time that is at most so old is taken as the stamp. Nodes with synchronized clocks then
 * show the same times, and replay gives the same stamps again. */
#define TRANSIT_NS (SECOND_NS / 10 * 9)
/* A longer pause between late operations may be a step of their writer's clock. No era covers it,
 * so that the times in it stay free for later eras. */
#define PAUSE_NS (SECOND_NS * 6 * 3600)

int64_t timeline_ns(struct timestamp t) {
        return t.sec < 0 ? 0 : add_clamped(seconds_ns((uint64_t)t.sec), t.nsec);
}

struct timestamp timeline_timestamp(int64_t ns) {
        return (struct timestamp){ns / SECOND_NS, (uint32_t)(ns % SECOND_NS)};
}

struct timeline *timeline_new(void) {
        struct timeline *t = NEW(struct timeline);

        t->eras = g_array_new(FALSE, FALSE, sizeof(struct era));
        t->skews = g_array_new(FALSE, FALSE, sizeof(struct skew));
        t->epochs = g_array_new(FALSE, FALSE, sizeof(struct position));
        t->forks = g_array_new(FALSE, FALSE, sizeof(struct history_fork));
        return t;
}

struct timeline *timeline_copy(const struct timeline *t) {
        struct timeline *copy = NEW(struct timeline);

        *copy = *t;
        copy->eras = g_array_copy(t->eras);
        copy->skews = g_array_copy(t->skews);
        copy->epochs = g_array_copy(t->epochs);
        copy->forks = g_array_copy(t->forks);
        return copy;
}

void timeline_free(struct timeline *t) {
        if (!t)
                return;
        g_array_unref(t->eras);
        g_array_unref(t->skews);
        g_array_unref(t->epochs);
        g_array_unref(t->forks);
        free(t);
}

/* --- epochs */

void timeline_begin_epoch(struct timeline *t, struct position start) {
        if (t->epochs->len == TIMELINE_EPOCHS_MAX)
                g_array_remove_index(t->epochs, 0);
        g_array_append_val(t->epochs, start);
}

const struct position *timeline_epochs(const struct timeline *t, size_t *ret_n) {
        *ret_n = t->epochs->len;
        return (const void *)t->epochs->data;
}

void timeline_add_fork(struct timeline *t, const struct history_fork *fork) {
        if (t->forks->len == HISTORY_GAPS_MAX)
                g_array_remove_index(t->forks, 0);
        g_array_append_vals(t->forks, fork, 1);
}

const struct history_fork *timeline_forks(const struct timeline *t, size_t *ret_n) {
        *ret_n = t->forks->len;
        return (const void *)t->forks->data;
}

static void forget_epochs_before(struct timeline *t, struct position pos) {
        while (t->epochs->len > 0 &&
               position_cmp(g_array_index(t->epochs, struct position, 0), pos) < 0)
                g_array_remove_index(t->epochs, 0);
}

/* --- eras */

static struct era *last_era(const struct timeline *t) {
        return t->eras->len > 0 ? era_at(t, t->eras->len - 1) : NULL;
}

static struct era *add_era(struct timeline *t, enum era_kind kind, struct position after,
                           int64_t begin) {
        const struct era next = {kind, after, begin, begin, 0, t->running, t->boots, 0};

        if (t->eras->len == TIMELINE_ERAS_MAX) {
                struct era *second = era_at(t, 1);
                second->kind = ERA_UNTIMED;
                second->after = era_at(t, 0)->after;
                second->begin = MIN_OF(second->begin, era_at(t, 0)->begin);
                g_array_remove_index(t->eras, 0);
        }
        g_array_append_val(t->eras, next);
        return last_era(t);
}

static bool is_same_boot(const struct timeline *t, struct clock_reading now) {
        return t->boots > 0 && now.boot == t->last.boot && now.uptime >= t->last.uptime;
}

static void correct(struct timeline *t, int64_t step) {
        for (guint i = 0; i < t->eras->len; i++) {
                struct era *e = era_at(t, i);
                const int64_t sum = add_clamped(e->correction, step);
                if (e->boot == t->boots)
                        e->correction = llabs(sum) < STEP_NS ? 0 : sum;
        }
        t->latest = time_plus(t->latest, step);
}

int64_t timeline_observe(struct timeline *t, struct position end, struct clock_reading now) {
        const bool same_boot = is_same_boot(t, now);
        const int64_t elapsed = same_boot ? now.uptime - t->last.uptime : 0;
        const int64_t expected = time_plus(t->last.wall, elapsed);
        const int64_t step =
                same_boot && llabs(now.wall - expected) >= STEP_NS ? now.wall - expected : 0;
        struct era *e = last_era(t);

        if (t->doubt_until != 0 && (!same_boot || step != 0 || now.uptime > t->doubt_until)) {
                t->doubt_until = 0;
                e = add_era(t, ERA_MEASURED, end, t->last.wall);
        }
        const bool goes_on = same_boot && e && (e->kind == ERA_MEASURED || t->doubt_until != 0);

        t->replay_doubt_until = 0;
        t->boots += !same_boot;
        t->running = add_clamped(t->running, elapsed);
        t->last = now;
        if (goes_on) {
                e->end = MAX_OF(e->end, step != 0 ? expected : now.wall);
                e->running = t->running;
        }
        if (step != 0)
                correct(t, step);
        /* The step was at some time since the last reading, so both eras cover that. */
        if (!goes_on || step != 0)
                add_era(t, ERA_MEASURED, end, time_plus(now.wall, goes_on ? -elapsed : 0))->end =
                        now.wall;
        return step;
}

int64_t timeline_stamp(struct timeline *t, int64_t written) {
        const struct era *e = last_era(t);
        const int64_t now = t->last.wall;
        const int64_t stamp = written <= now && now - written <= TRANSIT_NS ? written : now;
        /* A later one is from another boot's clock. */
        const int64_t before = t->latest <= e->end ? t->latest : 0;

        t->latest = MAX_OF(MAX_OF(stamp, e->begin), before);
        return t->latest;
}

struct history_mark timeline_advance(const struct timeline *t, struct history_mark end,
                                     struct position pos) {
        const struct era *e = last_era(t);

        if (e && position_cmp(end.pos, e->after) <= 0 && position_cmp(pos, e->after) > 0)
                end.time = timeline_timestamp(e->begin);
        end.pos = pos;
        return end;
}

void timeline_restart(struct timeline *t, struct history_mark begin) {
        if (t->eras->len > 0) {
                g_array_remove_range(t->eras, 0, t->eras->len - 1);
                struct era *e = last_era(t);
                if (position_cmp(begin.pos, e->after) != 0)
                        e->begin = MIN_OF(timeline_ns(begin.time), e->end);
                e->after = begin.pos;
        }
        for (guint i = 0; i < t->skews->len; i++) /* the positions may have gone back */
                g_array_index(t->skews, struct skew, i).after = (struct position){0};
        g_array_set_size(t->epochs, 0);
        g_array_set_size(t->forks, 0);
}

void timeline_trim(struct timeline *t, uint64_t age_s) {
        while (t->eras->len > 1 && (t->running - era_at(t, 1)->running) / 2 > seconds_ns(age_s)) {
                g_array_remove_index(t->eras, 0);
                forget_epochs_before(t, era_at(t, 0)->after);
        }
}

/* --- other nodes' clocks */

static uint64_t node_bit(uint32_t node) {
        return UINT64_C(1) << node % 64;
}

int64_t timeline_skew(const struct timeline *t, uint32_t node, struct position pos) {
        for (guint i = t->skews->len; i-- > 0;) {
                const struct skew *s = &g_array_index(t->skews, struct skew, i);
                if (s->node == node && position_cmp(s->after, pos) < 0)
                        return s->ahead;
        }
        return 0;
}

static int64_t present_skew(const struct timeline *t, uint32_t node) {
        return timeline_skew(t, node, (struct position){UINT64_MAX, UINT64_MAX});
}

/* If the skew has changed while this node was away, the times that it borrowed may be wrong. */
static void confirm(struct timeline *t, uint32_t node, bool skew_changed) {
        for (guint i = 0; i + 1 < t->eras->len; i++) {
                struct era *e = era_at(t, i);
                if (skew_changed && e->unconfirmed & node_bit(node)) {
                        e->kind = ERA_UNTIMED;
                        e->begin = i > 0 ? MIN_OF(e->begin, e[-1].end) : e->begin;
                }
                e->unconfirmed &= ~node_bit(node);
        }
        t->unconfirmed &= ~node_bit(node);
}

/* An operation that seems old may come from a clock that was set back, or may have waited while
 * this node was paused. If both are possible, it has no time, nor has the backlog that follows it.
 */
static void doubt_delay(struct timeline *t, struct position end, int64_t time) {
        struct era *e = last_era(t);
        const int64_t known = CLAMP(t->latest, e->begin, e->end), now = e->end;

        if (e->kind != ERA_MEASURED || time >= now || known - time > TRANSIT_NS)
                return;
        e->end = MAX_OF(time, known);
        e->running = time_plus(e->running, e->end - now);
        add_era(t, ERA_UNTIMED, end, e->end)->end = now;
        t->doubt_until = add_clamped(t->last.uptime, SLACK_NS);
}

static void add_skew(struct timeline *t, struct skew next) {
        if (t->skews->len == TIMELINE_SKEWS_MAX)
                g_array_remove_index(t->skews, 0);
        g_array_append_val(t->skews, next);
}

bool timeline_compare(struct timeline *t, struct position end, uint32_t node, int64_t written,
                      int64_t *ret_skew) {
        if (written == 0)
                return false;
        const int64_t ahead = written - t->last.wall;
        const struct skew next = {node, end, llabs(ahead) > SLACK_NS ? ahead : 0};
        const bool changed = llabs(add_clamped(ahead, -present_skew(t, node))) > SLACK_NS;

        if (t->unconfirmed & node_bit(node))
                confirm(t, node, changed);
        if (!changed)
                return false;
        if (next.ahead != 0)
                doubt_delay(t, end, time_plus(written, -present_skew(t, node)));
        add_skew(t, next);
        *ret_skew = next.ahead;
        return true;
}

/* --- late operations */

/* Since the last operation, the measured eras saw nothing only because this node was away. The
 * first one stays if the timeline begins with it before `time`. */
static void drop_idle_eras(struct timeline *t, struct position end, int64_t time) {
        const struct era *e = NULL;

        while ((e = last_era(t)) && e->kind == ERA_MEASURED && position_cmp(e->after, end) == 0 &&
               (t->eras->len > 1 || e->begin > time))
                g_array_set_size(t->eras, t->eras->len - 1);
}

static struct era *late_era(struct timeline *t, enum era_kind kind, struct position end,
                            int64_t begin) {
        struct era *e = last_era(t);

        if (e && e->kind == kind && e->boot == t->boots && e->correction == 0 && begin <= e->end)
                return e;
        if (e && e->kind == ERA_MEASURED && e->correction == 0) {
                const int64_t seen = CLAMP(t->latest, e->begin, e->end);
                e->running = time_plus(e->running, seen - e->end);
                e->end = seen;
        }
        return add_era(t, kind, end, begin);
}

static int64_t stamp_late(struct timeline *t, struct position end, uint32_t node, int64_t written,
                          int64_t now) {
        const int64_t time = written != 0     ? time_plus(written, -present_skew(t, node))
                             : t->latest != 0 ? t->latest
                                              : now;
        const int64_t most = now >= t->latest ? now : INT64_MAX; /* else one clock was wrong */

        drop_idle_eras(t, end, time);
        /* An era without times lasts until the next operation that has one. */
        const bool untimed = t->eras->len > 0 && last_era(t)->kind == ERA_UNTIMED;
        const bool fits = t->latest - time <= SLACK_NS && time - most <= SLACK_NS &&
                          time >= t->replay_doubt_until &&
                          (!untimed || (written != 0 && time > t->latest));
        const int64_t stamp = fits ? CLAMP(time, t->latest, most) : t->latest ?: now;
        const bool apart = (fits && untimed) || t->latest == 0 || stamp - t->latest > PAUSE_NS;
        struct era *e =
                late_era(t, fits ? ERA_BORROWED : ERA_UNTIMED, end, apart ? stamp : t->latest);

        e->end = MAX_OF(e->end, stamp);
        e->running = t->running;
        t->latest = fits ? stamp : t->latest;
        return stamp;
}

int64_t timeline_stamp_fetched(struct timeline *t, struct position end, uint32_t node,
                               int64_t written) {
        const int64_t time = time_plus(written, -present_skew(t, node)), now = t->last.wall;

        if (t->doubt_until != 0 || (time >= last_era(t)->begin && llabs(now - time) <= TRANSIT_NS))
                return timeline_stamp(t, time);
        const int64_t stamp = stamp_late(t, end, node, written, now);
        last_era(t)->unconfirmed |= node_bit(node);
        t->unconfirmed |= node_bit(node);
        return stamp;
}

int64_t timeline_stamp_replayed(struct timeline *t, struct position end, uint32_t node,
                                int64_t written, struct clock_reading now) {
        return stamp_late(t, end, node, written,
                          is_same_boot(t, now)
                                  ? time_plus(t->last.wall, now.uptime - t->last.uptime)
                                  : now.wall);
}

void timeline_copy_skews(struct timeline *t, const struct timeline *newer) {
        g_array_unref(t->skews);
        t->skews = g_array_copy(newer->skews);
}

struct timeline *timeline_split_skews(struct timeline *t, struct position end) {
        struct timeline *later = timeline_new();

        while (t->skews->len > 0) {
                const struct skew last = g_array_index(t->skews, struct skew, t->skews->len - 1);
                if (last.after.seq < end.seq)
                        break;
                g_array_prepend_val(later->skews, last);
                g_array_set_size(t->skews, t->skews->len - 1);
        }
        return later;
}

/* What doubt_delay has concluded when the operation arrived. */
static void doubt_replayed(struct timeline *t, struct skew next, int64_t written,
                           struct clock_reading now) {
        const int64_t time = time_plus(written, -present_skew(t, next.node));
        const int64_t arrival = time_plus(written, -next.ahead);

        if (next.ahead == 0 || time >= arrival || t->latest - time > TRANSIT_NS)
                return;
        (void)timeline_stamp_replayed(t, next.after, next.node, written,
                                      now); /* known until then */
        t->replay_doubt_until = add_clamped(arrival, SLACK_NS);
}

void timeline_replay_skews(struct timeline *t, struct timeline *later, struct position end,
                           int64_t written, struct clock_reading now) {
        while (later->skews->len > 0) {
                struct skew next = g_array_index(later->skews, struct skew, 0);
                if (next.after.seq > end.seq)
                        return;
                next.after = end;
                doubt_replayed(t, next, written, now);
                add_skew(t, next);
                g_array_remove_index(later->skews, 0);
        }
}

void timeline_lose_times(struct timeline *t, struct position end) {
        (void)late_era(t, ERA_UNTIMED, end, t->latest);
}

/* --- the codec */

static void enc_position(struct enc *e, struct position pos) {
        enc_varint(e, pos.epoch);
        enc_varint(e, pos.seq);
}

static struct position dec_position(struct dec *d) {
        struct position pos = {.epoch = dec_varint(d)};

        pos.seq = dec_varint(d);
        return pos;
}

static int64_t dec_ns(struct dec *d, int64_t most) {
        return (int64_t)dec_at_most(d, (uint64_t)most);
}

static int64_t dec_difference(struct dec *d) {
        return add_clamped(dec_svarint(d), 0);
}

static void enc_forks(const struct timeline *t, struct enc *e) {
        enc_varint(e, t->forks->len);
        for (guint i = 0; i < t->forks->len; i++) {
                const struct history_fork *x = &g_array_index(t->forks, struct history_fork, i);
                enc_position(e, x->after);
                enc_position(e, x->last);
        }
}

static void dec_forks(struct dec *d, struct timeline *t) {
        for (uint64_t n = dec_at_most(d, HISTORY_GAPS_MAX); n > 0; n--) {
                struct history_fork x = {.after = dec_position(d)};
                x.last = dec_position(d);
                timeline_add_fork(t, &x);
        }
}

void timeline_encode(const struct timeline *t, struct enc *e) {
        enc_u8(e, t->forks->len > 0 ? FORMAT_FORKS : FORMAT_VERSION);
        enc_u64(e, t->last.boot);
        enc_varint(e, (uint64_t)t->last.wall);
        enc_varint(e, (uint64_t)t->last.uptime);
        enc_varint(e, t->boots);
        enc_varint(e, (uint64_t)t->running);
        enc_varint(e, (uint64_t)t->latest);
        enc_varint(e, t->eras->len);
        for (guint i = 0; i < t->eras->len; i++) {
                const struct era *x = era_at(t, i);
                enc_varint(e, x->kind);
                enc_position(e, x->after);
                enc_varint(e, (uint64_t)x->begin);
                enc_varint(e, (uint64_t)(x->end - x->begin));
                enc_svarint(e, x->correction);
                enc_varint(e, (uint64_t)x->running);
                enc_varint(e, x->boot);
        }
        enc_varint(e, t->skews->len);
        for (guint i = 0; i < t->skews->len; i++) {
                const struct skew *x = &g_array_index(t->skews, struct skew, i);
                enc_varint(e, x->node);
                enc_position(e, x->after);
                enc_svarint(e, x->ahead);
        }
        enc_varint(e, t->epochs->len);
        for (guint i = 0; i < t->epochs->len; i++)
                enc_position(e, g_array_index(t->epochs, struct position, i));
        if (t->forks->len > 0)
                enc_forks(t, e);
}

errint_t timeline_decode(struct dec *d, struct timeline **ret) {
        CLEANUP(timeline_freep) struct timeline *t = timeline_new();
        const uint8_t version = dec_u8(d);

        if (version < 1 || version > FORMAT_FORKS)
                return d->err < 0 ? d->err : -ENOTSUP;
        t->last.boot = dec_u64(d);
        t->last.wall = dec_ns(d, INT64_MAX);
        t->last.uptime = dec_ns(d, INT64_MAX);
        t->boots = dec_at_most(d, INT64_MAX);
        t->running = dec_ns(d, INT64_MAX);
        t->latest = dec_ns(d, INT64_MAX);
        for (uint64_t n = dec_at_most(d, TIMELINE_ERAS_MAX); n > 0; n--) {
                struct era x = {.kind = (enum era_kind)dec_at_most(d, ERA_UNTIMED)};
                x.after = dec_position(d);
                x.begin = dec_ns(d, INT64_MAX);
                x.end = x.begin + dec_ns(d, INT64_MAX - x.begin);
                x.correction = dec_difference(d);
                x.running = dec_ns(d, t->running);
                x.boot = dec_at_most(d, t->boots);
                g_array_append_val(t->eras, x);
        }
        for (uint64_t n = dec_at_most(d, TIMELINE_SKEWS_MAX); n > 0; n--) {
                struct skew x = {.node = dec_varint32(d)};
                x.after = dec_position(d);
                x.ahead = dec_difference(d);
                g_array_append_val(t->skews, x);
        }
        if (version > 1)
                for (uint64_t n = dec_at_most(d, TIMELINE_EPOCHS_MAX); n > 0; n--)
                        timeline_begin_epoch(t, dec_position(d));
        if (version == FORMAT_FORKS)
                dec_forks(d, t);
        if (dec_finish(d) < 0)
                return -EBADMSG;
        *ret = steal_pointer(&t);
        return 0;
}
