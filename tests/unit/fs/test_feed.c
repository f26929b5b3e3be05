#include "fs/feed.h"

#include "unit.h"
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* A tree, and the feed of what happens to it. */
struct rig {
        struct tree *t;
        struct change_set changes;
        struct metrics metrics;
        struct feed *feed;
        struct position pos;
        unsigned wakes;
};

static void woken(void *ctx) {
        ((struct rig *)ctx)->wakes++;
}

static void rig_begin_at(struct rig *r, uint64_t bytes, struct position pos) {
        *r = (struct rig){.t = tree_new(), .pos = pos};
        change_set_init(&r->changes);
        r->feed = feed_new(bytes, &r->metrics);
        feed_on_wake(r->feed, woken, r);
        feed_begin(r->feed, pos);
}

static void rig_begin(struct rig *r) {
        rig_begin_at(r, FEED_BYTES_MIN, (struct position){1, 0});
}

static void rig_done(struct rig *r) {
        feed_free(r->feed);
        change_set_done(&r->changes);
        tree_free(r->t);
}

static void apply(struct rig *r, const struct op *op) {
        struct op_result result;
        r->pos.seq++;
        ck_assert_int_eq(tree_apply(r->t, op, r->pos.seq, &r->changes, &result), 0);
        feed_applied(r->feed, r->pos, op, &result, &r->changes, r->t);
}

static void make(struct rig *r, const char *name) {
        struct op op;
        memset(&op, 0, sizeof(op));
        op.kind = OP_CREATE;
        op.create.parent = INO_ROOT;
        op.create.name = (struct op_name){name, strlen(name)};
        op.create.mode = S_IFREG | 0644;
        apply(r, &op);
}

static void nothing(struct rig *r) {
        struct op op;
        memset(&op, 0, sizeof(op));
        op.kind = OP_NOTHING;
        apply(r, &op);
}

static void stable(struct rig *r, uint64_t seq) {
        if (feed_stable(r->feed, seq))
                feed_wake(r->feed);
}

/* Everything a reader sees now: "1.3 /name; gap 1.3-2.7; ". */
static const char *read_all(struct rig *r, struct feed_cursor *c) {
        static char out[1 << 20];
        static struct feed_room room;
        struct feed_event ev;
        size_t n = 0;
        out[0] = '\0';
        while (feed_next(r->feed, c, &room, &ev)) {
                char pos[POSITION_TEXT], prev[POSITION_TEXT];
                position_text(ev.pos, pos);
                position_text(ev.prev, prev);
                if (ev.kind == FEED_GAP)
                        n += (size_t)snprintf(out + n, sizeof(out) - n, "gap %s-%s; ", prev, pos);
                else
                        n += (size_t)snprintf(out + n, sizeof(out) - n, "%s %.*s; ", pos, (int)ev.paths[0].len, ev.paths[0].text);
                ck_assert_uint_lt(n, sizeof(out));
        }
        return out;
}

static const char *since(struct rig *r, uint64_t epoch, uint64_t seq) {
        struct feed_cursor c;
        feed_since(r->feed, (struct position){epoch, seq}, &c);
        return read_all(r, &c);
}

START_TEST(shown_when_stable) {
        struct rig r;
        struct feed_cursor c;
        rig_begin(&r);
        feed_now(r.feed, &c);
        make(&r, "a");
        make(&r, "b");
        ck_assert_str_eq(read_all(&r, &c), "");
        ck_assert(!feed_unread(r.feed, &c));
        stable(&r, 1);
        ck_assert(feed_unread(r.feed, &c));
        ck_assert_str_eq(read_all(&r, &c), "1.1 /a; ");
        ck_assert_str_eq(read_all(&r, &c), "");
        stable(&r, 1);
        ck_assert_str_eq(read_all(&r, &c), "");
        stable(&r, 2);
        ck_assert_str_eq(read_all(&r, &c), "1.2 /b; ");
        ck_assert_str_eq(since(&r, 1, 0), "1.1 /a; 1.2 /b; ");
        ck_assert_str_eq(since(&r, 1, 1), "1.2 /b; ");
        ck_assert_str_eq(since(&r, 1, 2), "");
        struct feed_cursor now;
        feed_now(r.feed, &now);
        ck_assert_str_eq(read_all(&r, &now), "");
        rig_done(&r);
}
END_TEST

/* Operations that are no events move positions along. */
START_TEST(nothing_is_no_gap) {
        struct rig r;
        struct feed_cursor c;
        rig_begin(&r);
        feed_now(r.feed, &c);
        make(&r, "a");
        nothing(&r);
        nothing(&r);
        stable(&r, 2);
        ck_assert_str_eq(read_all(&r, &c), "1.1 /a; ");
        ck_assert_uint_eq(c.seen.seq, 2);
        stable(&r, 3);
        ck_assert_str_eq(read_all(&r, &c), "");
        ck_assert_uint_eq(c.seen.seq, 3);
        make(&r, "b");
        stable(&r, 4);
        ck_assert_str_eq(read_all(&r, &c), "1.4 /b; ");
        ck_assert_str_eq(since(&r, 1, 1), "1.4 /b; ");
        ck_assert_str_eq(since(&r, 1, 2), "1.4 /b; ");
        /* in another epoch, too */
        r.pos.epoch = 3;
        nothing(&r);
        stable(&r, 5);
        ck_assert_str_eq(read_all(&r, &c), "");
        ck_assert(c.seen.epoch == 3 && c.seen.seq == 5);
        make(&r, "c");
        stable(&r, 6);
        ck_assert_str_eq(read_all(&r, &c), "3.6 /c; ");
        ck_assert_str_eq(since(&r, 1, 4), "3.6 /c; ");
        ck_assert_uint_eq(metric_get(&r.metrics, METRIC_FEED_GAPS), 0);
        rig_done(&r);
}
END_TEST

/* What was before the begin is not known; who knows that much already, misses nothing. */
START_TEST(begun_in_the_middle) {
        struct rig r;
        rig_begin_at(&r, FEED_BYTES_MIN, (struct position){4, 100});
        make(&r, "a");
        ck_assert_str_eq(since(&r, 0, 0), "gap 0.0-4.100; ");
        stable(&r, 101);
        ck_assert_str_eq(since(&r, 0, 0), "gap 0.0-4.100; 4.101 /a; ");
        ck_assert_str_eq(since(&r, 4, 99), "gap 4.99-4.100; 4.101 /a; ");
        ck_assert_str_eq(since(&r, 4, 100), "4.101 /a; ");
        rig_done(&r);
}
END_TEST

/* A position that lies ahead: another node told it, which was quicker. */
START_TEST(ahead) {
        struct rig r;
        struct feed_cursor c;
        rig_begin(&r);
        feed_since(r.feed, (struct position){1, 2}, &c);
        ck_assert_str_eq(read_all(&r, &c), "");
        make(&r, "a");
        make(&r, "b");
        stable(&r, 2);
        ck_assert_str_eq(read_all(&r, &c), "");
        make(&r, "c");
        stable(&r, 3);
        ck_assert_str_eq(read_all(&r, &c), "1.3 /c; ");
        rig_done(&r);
}
END_TEST

/* Another history: what was not stable goes, and what happened in between is a gap. What was shown, stays. */
START_TEST(replaced) {
        struct rig r;
        struct feed_cursor c, early;
        rig_begin(&r);
        feed_now(r.feed, &c);
        early = c;
        make(&r, "a");
        stable(&r, 1);
        ck_assert_str_eq(read_all(&r, &c), "1.1 /a; ");
        make(&r, "lost");
        make(&r, "lost too");
        r.pos = (struct position){2, 2};
        feed_replaced(r.feed, r.pos);
        ck_assert_str_eq(read_all(&r, &c), "");
        make(&r, "b");
        stable(&r, 2);
        ck_assert_str_eq(read_all(&r, &c), "gap 1.1-2.2; ");
        stable(&r, 3);
        ck_assert_str_eq(read_all(&r, &c), "2.3 /b; ");
        ck_assert_str_eq(read_all(&r, &early), "1.1 /a; gap 1.1-2.2; 2.3 /b; ");
        ck_assert_str_eq(since(&r, 2, 2), "2.3 /b; ");
        /* a position that only the lost history had */
        ck_assert_str_eq(since(&r, 1, 3), "gap 1.3-2.2; 2.3 /b; ");
        ck_assert_str_eq(since(&r, 1, 9), "gap 1.9-2.2; 2.3 /b; ");
        rig_done(&r);
}
END_TEST

/* Where a discarded record began, there is the middle of a new one. */
START_TEST(search_after_a_takeover) {
        char name[200] = "";
        for (size_t len = 150; len < sizeof(name); len++) {
                struct rig r;
                rig_begin(&r);
                for (unsigned i = 0; i < 300; i++) {
                        (void)snprintf(name, sizeof(name), "lost%u", i);
                        make(&r, name);
                }
                r.pos = (struct position){2, 300};
                feed_replaced(r.feed, r.pos);
                for (unsigned i = 0; i < 60; i++) {
                        (void)snprintf(name, sizeof(name), "%0*u", (int)len, i);
                        make(&r, name);
                }
                make(&r, "last");
                stable(&r, r.pos.seq);
                ck_assert_str_eq(since(&r, 2, r.pos.seq - 1), "2.361 /last; ");
                rig_done(&r);
        }
}
END_TEST

START_TEST(a_position_of_another_history) {
        struct rig r;
        rig_begin(&r);
        make(&r, "a");
        r.pos.epoch = 2;
        make(&r, "b");
        make(&r, "c");
        stable(&r, 3);
        ck_assert_str_eq(since(&r, 1, 1), "2.2 /b; 2.3 /c; ");
        /* (1, 2) cannot have been: epoch 2 began there */
        ck_assert_str_eq(since(&r, 1, 2), "gap 1.2-2.1; 2.2 /b; 2.3 /c; ");
        rig_done(&r);
}
END_TEST

static void name_of_number(unsigned i, char *name, size_t size) {
        (void)snprintf(name, size, "file-%06u-%.*s", i, (int)(i % 100),
                       "----------------------------------------------------------------------------------------------------");
}

/* Ten times round: readers that keep up see everything, others a gap and what is held, and every search finds its place. */
START_TEST(overtaken) {
        enum { N = 8000 };
        struct rig r;
        struct feed_cursor slow, quick;
        char name[128];
        rig_begin(&r);
        feed_now(r.feed, &slow);
        quick = slow;
        unsigned seen = 0;
        struct feed_room room;
        struct feed_event ev;
        for (unsigned i = 1; i <= N; i++) {
                name_of_number(i, name, sizeof(name));
                make(&r, name);
                stable(&r, i);
                while (feed_next(r.feed, &quick, &room, &ev)) {
                        ck_assert(ev.kind == FEED_CREATE && ev.pos.seq == ++seen);
                        ck_assert_uint_eq(ev.paths[0].len, strlen(name) + 1);
                        ck_assert_mem_eq(ev.paths[0].text + 1, name, strlen(name));
                }
        }
        ck_assert_uint_eq(seen, N);
        ck_assert(feed_next(r.feed, &slow, &room, &ev));
        ck_assert(ev.kind == FEED_GAP && ev.prev.seq == 0);
        uint64_t first = ev.pos.seq + 1;
        ck_assert_uint_gt(first, N - FEED_BYTES_MIN / 60);
        ck_assert_uint_lt(first, N - FEED_BYTES_MIN / 250);
        for (uint64_t i = first; i <= N; i++) {
                ck_assert(feed_next(r.feed, &slow, &room, &ev));
                ck_assert(ev.kind == FEED_CREATE && ev.pos.seq == i);
        }
        ck_assert(!feed_next(r.feed, &slow, &room, &ev));
        for (uint64_t i = first - 1; i <= N; i++) {
                struct feed_cursor c;
                feed_since(r.feed, (struct position){1, i}, &c);
                if (i < N) {
                        ck_assert(feed_next(r.feed, &c, &room, &ev));
                        ck_assert(ev.kind == FEED_CREATE && ev.pos.seq == i + 1);
                } else {
                        ck_assert(!feed_next(r.feed, &c, &room, &ev));
                }
        }
        ck_assert_uint_eq(metric_get(&r.metrics, METRIC_FEED_GAPS), 1);
        ck_assert_uint_eq(metric_get(&r.metrics, METRIC_FEED_EVENTS), N);
        rig_done(&r);
}
END_TEST

/* More than the ring holds becomes stable at once, or goes with its history. */
START_TEST(much_that_is_not_stable) {
        struct rig r;
        struct feed_cursor c, now;
        char name[128];
        rig_begin(&r);
        feed_now(r.feed, &c);
        for (unsigned i = 1; i <= 4000; i++) {
                name_of_number(i, name, sizeof(name));
                make(&r, name);
        }
        ck_assert_str_eq(read_all(&r, &c), "");
        feed_now(r.feed, &now);
        ck_assert_str_eq(read_all(&r, &now), "");
        stable(&r, 3999);
        const char *text = read_all(&r, &c);
        ck_assert_mem_eq(text, "gap 1.0-1.", 10);
        ck_assert_uint_eq(c.seen.seq, 3999);
        for (unsigned i = 1; i <= 4000; i++) {
                name_of_number(i + 4000, name, sizeof(name));
                make(&r, name);
        }
        r.pos = (struct position){2, 4002};
        feed_replaced(r.feed, r.pos);
        ck_assert_str_eq(read_all(&r, &c), "");
        stable(&r, 4002);
        ck_assert_str_eq(read_all(&r, &c), "gap 1.3999-2.4002; ");
        rig_done(&r);
}
END_TEST

START_TEST(wakes_whom_it_concerns) {
        struct rig r;
        rig_begin(&r);
        make(&r, "a");
        stable(&r, 1);
        ck_assert_uint_eq(r.wakes, 0); /* nobody waits */
        uint64_t end = feed_end(r.feed);
        feed_arm(r.feed);
        ck_assert_uint_eq(feed_end(r.feed), end);
        make(&r, "b");
        nothing(&r);
        ck_assert_uint_eq(r.wakes, 0);
        stable(&r, 2);
        ck_assert_uint_eq(r.wakes, 1);
        ck_assert_uint_gt(feed_end(r.feed), end);
        make(&r, "c");
        stable(&r, 4);
        ck_assert_uint_eq(r.wakes, 1); /* once */
        feed_arm(r.feed);
        nothing(&r);
        stable(&r, 5);
        ck_assert_uint_eq(r.wakes, 1); /* nothing to see */
        rig_done(&r);
}
END_TEST

START_TEST(lines) {
        struct rig r;
        struct feed_cursor c;
        CLEANUP(enc_done) struct enc e;
        rig_begin(&r);
        enc_init(&e, 64 * KIB + FEED_JSON_MAX);
        feed_now(r.feed, &c);
        make(&r, "a");
        make(&r, "b");
        make(&r, "c");
        stable(&r, 3);
        struct feed_text only[] = {{"/b", 2}, {"/c", 2}};
        struct feed_cursor filtered = c;
        ck_assert(!feed_lines(r.feed, &filtered, only, 2, &e, 64 * KIB));
        enc_u8(&e, 0);
        ck_assert_ptr_null(strstr((const char *)e.data, "\"/a\""));
        ck_assert_ptr_nonnull(strstr((const char *)e.data, "\"/b\""));
        ck_assert_ptr_nonnull(strstr((const char *)e.data, "\"/c\""));
        enc_reset(&e);
        ck_assert(feed_lines(r.feed, &c, NULL, 0, &e, 1)); /* one is enough */
        ck_assert_uint_eq(e.data[e.len - 1], '\n');
        ck_assert_ptr_null(memchr(e.data, '\n', e.len - 1));
        ck_assert_uint_eq(c.seen.seq, 1);
        rig_done(&r);
}
END_TEST

/* Readers of any speed beside a writer that goes round and round: what they see is in order, whole, and told as missing where it is. */
struct reader {
        struct rig *r;
        pthread_t thread;
        unsigned delay;
        uint64_t seen, missed;
        _Atomic bool *end;
};
static void *reader_main(void *arg) {
        struct reader *x = arg;
        struct feed_cursor c;
        static _Thread_local struct feed_room room;
        struct feed_event ev;
        uint64_t at = 0;
        feed_since(x->r->feed, (struct position){1, 0}, &c);
        for (bool ending = false;;) {
                bool last = ending;
                ending = *x->end;
                while (feed_next(x->r->feed, &c, &room, &ev)) {
                        char name[128];
                        if (ev.kind == FEED_GAP) {
                                if (ev.prev.seq != at || ev.pos.seq <= at)
                                        return x; /* a gap that does not fit */
                                x->missed += ev.pos.seq - at;
                                at = ev.pos.seq;
                                continue;
                        }
                        name_of_number((unsigned)ev.pos.seq, name, sizeof(name));
                        if (ev.pos.seq != ++at || ev.paths[0].len != strlen(name) + 1 ||
                            memcmp(ev.paths[0].text + 1, name, strlen(name)) != 0)
                                return x; /* an event that does not fit */
                        x->seen++;
                        for (volatile unsigned i = 0; i < x->delay; i++)
                                ;
                }
                if (last)
                        return NULL;
        }
}

START_TEST(readers_beside_the_writer) {
        enum { N = 6000, READERS = 4 };
        struct rig r;
        char name[128];
        _Atomic bool end = false;
        struct reader readers[READERS];
        rig_begin(&r);
        for (unsigned i = 0; i < READERS; i++) {
                readers[i] = (struct reader){.r = &r, .delay = i * i * 300, .end = &end};
                ck_assert_int_eq(pthread_create(&readers[i].thread, NULL, reader_main, &readers[i]), 0);
        }
        for (unsigned i = 1; i <= N; i++) {
                name_of_number(i, name, sizeof(name));
                make(&r, name);
                stable(&r, i);
        }
        end = true;
        for (unsigned i = 0; i < READERS; i++) {
                void *fault = NULL;
                (void)pthread_join(readers[i].thread, &fault);
                ck_assert_msg(!fault, "reader %u, after %llu", i, (unsigned long long)(readers[i].seen + readers[i].missed));
                ck_assert_uint_eq(readers[i].seen + readers[i].missed, N);
        }
        rig_done(&r);
}
END_TEST

static Suite *suite_feed(void) {
        const TTest *const tests[] = {shown_when_stable,
                                      nothing_is_no_gap,
                                      begun_in_the_middle,
                                      ahead,
                                      replaced,
                                      search_after_a_takeover,
                                      a_position_of_another_history,
                                      overtaken,
                                      much_that_is_not_stable,
                                      wakes_whom_it_concerns,
                                      lines,
                                      readers_beside_the_writer};
        return suite_of("feed", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_feed)
