/* history_clock.c: connects the history with its timeline (store/timeline.h): reads the clocks,
 * logs steps and skews, and loads and stores the timeline.
 *
 * The timeline is stored only by checkpoints, and replay depends on it. So a step or a skew asks
 * for a checkpoint. Versions that the stored timeline does not cover were written by version 0.2.0,
 * or it was damaged; their times are then borrowed like those of replayed operations. */
#include "history_private.h"

#include "base/log.h"

#include <stdio.h>
#include <time.h>

#define READING_NS    10000000 /* the most that reading both clocks may take */
#define READING_TRIES 8u
#define DURATION_TEXT 32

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

static const char *duration_text(int64_t ns, char buf[DURATION_TEXT]) {
        const double s = (double)llabs(ns) / 1e9;

        if (s >= 2 * 86400)
                (void)snprintf(buf, DURATION_TEXT, "%.0f days", s / 86400);
        else if (s >= 120)
                (void)snprintf(buf, DURATION_TEXT, "%.0f minutes", s / 60);
        else
                (void)snprintf(buf, DURATION_TEXT, "%.1f s", s);
        return buf;
}

void history_observe_clock(struct history *h) {
        const int64_t step = timeline_observe(h->timeline, h->end.pos, read_clocks(h));
        char text[DURATION_TEXT];

        if (step == 0)
                return;
        h->urgent |= versions_enabled(&h->settings);
        log_warning("store: this node's clock jumped %s by %s; the history is not affected",
                    step > 0 ? "forward" : "back", duration_text(step, text));
}

struct timestamp history_stamp_now(struct history *h) {
        history_observe_clock(h);
        return timeline_timestamp(timeline_stamp(h->timeline, 0));
}

static void compare_clocks(struct history *h, uint32_t node, int64_t written) {
        char text[DURATION_TEXT];
        int64_t skew = 0;

        if (!timeline_compare(h->timeline, h->end.pos, node, written, &skew))
                return;
        h->urgent |= versions_enabled(&h->settings);
        if (skew == 0)
                log_notice("store: the clock of node %u agrees with this node's again", node);
        else
                log_warning("store: clock skew: the clock of node %u is %s %s; synchronize the "
                            "clocks",
                            node, duration_text(skew, text),
                            skew > 0 ? "ahead of this node's"
                                     : "behind this node's, or its change was delayed");
}

struct timestamp history_stamp(struct history *h, const struct store_record *r) {
        const int64_t written = timeline_ns(r->op->time);
        const uint32_t node = r->op->origin.node;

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

/* --- loading */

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

        if (history_db_get_timeline(h->config.home, &end, &stored) < 0 ||
            position_cmp(end, span->end.pos) > 0) {
                borrow_times(h, span->begin);
        } else {
                timeline_free(h->timeline);
                h->timeline = steal_pointer(&stored);
                if (position_cmp(end, span->end.pos) < 0)
                        borrow_times(h, (struct history_mark){.pos = end});
        }
        h->stored_timeline = timeline_copy(h->timeline);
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
