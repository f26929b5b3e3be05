/* history_clock.c: connects the history with its timeline (store/timeline.h): reads the clocks,
 * logs steps, and loads and stores the timeline.
 *
 * Checkpoints store the timeline, and replay depends on it. So a step of this node's clock asks for
 * a checkpoint. A skew must not, since it may be only a delay, and two checkpoints empty the log
 * from which other nodes catch up. Maintenance adds it to the stored timeline instead.
 *
 * Versions that the stored timeline does not cover were written by version 0.2.0, or it was
 * damaged; their times are then borrowed like those of replayed operations. */
#include "history_private.h"

#include "base/log.h"

#include <time.h>

#define READING_NS    10000000 /* the most that reading both clocks may take */
#define READING_TRIES 8u

static int64_t clock_ns(clockid_t clock) {
        struct timespec now = {0};

        (void)clock_gettime(clock, &now); /* it fails only for unknown clocks */
        return timeline_ns((struct timestamp){now.tv_sec, (uint32_t)now.tv_nsec});
}

/* A thread that is preempted between the two clocks would see a step. */
static struct clock_reading read_clocks(const struct history *h) {
        struct clock_reading now = {.boot = h->config.boot};

        for (unsigned i = 0; i < READING_TRIES; i++) {
                now.uptime = clock_ns(CLOCK_BOOTTIME);
                now.wall = clock_ns(CLOCK_REALTIME);
                if (clock_ns(CLOCK_BOOTTIME) - now.uptime <= READING_NS)
                        break;
        }
        return now;
}

void history_observe_clock(struct history *h) {
        const int64_t step = timeline_observe(h->timeline, h->end.pos, read_clocks(h));
        char text[DURATION_TEXT];

        if (step == 0)
                return;
        h->urgent |= versions_enabled(&h->settings);
        log_warning("store: this node's clock jumped %s by %s; the history is not affected",
                    step > 0 ? "forward" : "back", skew_duration_text(step, text));
}

struct timestamp history_stamp_now(struct history *h) {
        history_observe_clock(h);
        return timeline_timestamp(timeline_stamp(h->timeline, 0));
}

static void compare_clocks(struct history *h, uint32_t node, int64_t written) {
        int64_t skew = 0;

        if (written == 0)
                return;
        if (timeline_compare(h->timeline, h->end.pos, node, written, &skew) &&
            versions_enabled(&h->settings))
                atomic_store(&h->skews_changed, true);
        skew_reports_see(h->skew_reports, node, written, timeline_ns(timeline_now(h->timeline)));
}

struct timestamp history_stamp(struct history *h, const struct store_record *r) {
        const int64_t written = timeline_ns(r->op->time);
        const uint32_t node = r->op->origin.node;

        if (r->arrival == ARRIVAL_REPLAYED && h->later_skews)
                timeline_replay_skews(h->timeline, h->later_skews, h->end.pos, written,
                                      read_clocks(h));
        if (r->arrival == ARRIVAL_REPLAYED)
                return timeline_timestamp(timeline_stamp_replayed(h->timeline, h->end.pos, node,
                                                                  written, read_clocks(h)));
        history_observe_clock(h);
        if (r->arrival == ARRIVAL_FETCHED)
                return timeline_timestamp(
                        timeline_stamp_fetched(h->timeline, h->end.pos, node, written));
        if (r->arrival == ARRIVAL_REMOTE)
                compare_clocks(h, node, written);
        return timeline_timestamp(timeline_stamp(h->timeline, written));
}

/* --- loading and storing */

/* Adds the stored versions after `end`. A time that it has begins the timeline. */
static void borrow_times(struct history *h, struct history_mark end) {
        CLEANUP(history_rows_done) struct history_rows rows = {.home = h->config.home};
        const struct clock_reading now = read_clocks(h);
        errint_t r = 0;

        /* Version 0.2.0 may have moved the history's beginning past its end. */
        if (end.time.sec != 0 && timestamp_cmp(end.time, h->end.time) <= 0)
                (void)timeline_stamp_replayed(h->timeline, end.pos, 0, timeline_ns(end.time), now);
        for (uint64_t id = 0; r == 0;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                r = h->salvage ? -EBADMSG : history_rows_next(&rows, id, &row);
                id = row.id;
                if (r < 0 || position_cmp(row.version.at.pos, end.pos) <= 0)
                        continue;
                /* Its own stamp stays, whatever skew the timeline knows of its node. */
                (void)timeline_stamp_replayed(h->timeline, end.pos, 0,
                                              timeline_ns(row.version.at.time), now);
                end.pos = row.version.at.pos;
        }
        if (r != -ENOENT)
                timeline_lose_times(h->timeline, end.pos);
}

void history_load_timeline(struct history *h, const struct history_span *span) {
        CLEANUP(timeline_freep) struct timeline *stored = NULL;
        struct position end = {0};

        if (history_db_get_timeline(h->config.home, &end, &stored) == 0)
                h->later_skews = timeline_split_skews(stored, h->end.pos);
        if (!span)
                return;
        if (!stored || position_cmp(end, span->end.pos) > 0) {
                borrow_times(h, span->begin);
        } else {
                timeline_free(h->timeline);
                h->timeline = steal_pointer(&stored);
                if (position_cmp(end, span->end.pos) < 0)
                        borrow_times(h, (struct history_mark){.pos = end});
        }
        h->stored_timeline = timeline_copy(h->timeline);
}

/* Before the first checkpoint there is no timeline yet, and a start reads only the skews. */
errint_t history_put_skews(struct history *h, struct position end) {
        if (!atomic_exchange(&h->skews_changed, false))
                return 0;
        {
                HOLD(&h->lock);
                if (!h->stored_timeline)
                        h->stored_timeline = timeline_copy(h->timeline);
                timeline_copy_skews(h->stored_timeline, h->timeline);
        }
        return history_db_put_timeline(h->config.home, end, h->stored_timeline);
}

/* --- age */

errint_t history_expire(const struct timeline *t, uint64_t age_s, history_find_fn find, void *ctx,
                        struct history_span *span) {
        struct history_moment limit;
        struct timestamp time_before;
        struct position pos = span->begin.pos;

        if (!timeline_expired(t, age_s, &limit, &time_before) ||
            !history_moment_includes(&limit, span->begin))
                return 0;
        errint_t r = find(ctx, &limit, &pos);
        if (r == 0 && position_cmp(pos, limit.after) > 0)
                history_span_begin_at(span, (struct history_mark){pos, limit.time});
        else if (r == 0)
                history_span_begin_at(span, (struct history_mark){limit.after, time_before});
        return r;
}
