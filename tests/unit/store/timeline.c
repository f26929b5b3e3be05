/* timeline.c: times and ages across steps of the clock, boots and late operations. */
#include "store/timeline.h"
#include "unit.h"

#include <glib.h>

#define SECOND INT64_C(1000000000)
#define MINUTE (60 * SECOND)
#define DAY    (1440 * MINUTE)
#define YEAR   (365 * DAY)
#define OPS    200u

/* A node whose clock is `error` ahead of the true time. Operation i has the sequence i + 1. */
struct node {
        struct timeline *timeline;
        int64_t time, error, booted;
        uint64_t boot, n;
        int64_t made[OPS], stamps[OPS];
};

static struct clock_reading reading(const struct node *n) {
        return (struct clock_reading){n->time + n->error, n->time - n->booted, n->boot};
}

static void pass(struct node *n, int64_t duration) {
        n->time += duration;
        (void)timeline_observe(n->timeline, (struct position){1, n->n}, reading(n));
}

static void start(struct node *n) {
        *n = (struct node){.timeline = timeline_new(), .time = 57 * YEAR, .booted = 57 * YEAR};
        pass(n, 0);
}

static void record(struct node *n, int64_t stamp) {
        n->made[n->n] = n->time;
        n->stamps[n->n++] = stamp;
}

/* With a minute before and after it. */
static void change(struct node *n, int64_t writer_error) {
        int64_t skew = 0;

        pass(n, MINUTE);
        (void)timeline_compare(n->timeline, (struct position){1, n->n}, 2, n->time + writer_error,
                               &skew);
        record(n, timeline_stamp(n->timeline, n->time + writer_error));
        pass(n, MINUTE);
}

static void reboot(struct node *n, int64_t downtime, int64_t error) {
        n->booted = n->time + downtime;
        n->boot++;
        n->error = error;
        pass(n, downtime);
}

static uint64_t included(const struct node *n, const struct history_moment *m) {
        uint64_t count = 0;

        for (uint64_t i = 0; i < n->n; i++)
                count += history_moment_includes(
                        m, (struct history_mark){{1, i + 1}, timeline_timestamp(n->stamps[i])});
        return count;
}

static void means(const struct node *n, int64_t time, bool counted, uint64_t least, uint64_t most) {
        struct history_moment first, last;

        ck_assert_int_eq(
                timeline_find(n->timeline, timeline_timestamp(time), counted, &first, &last),
                TIMELINE_FOUND);
        ck_assert_uint_eq(included(n, &first), least);
        ck_assert_uint_eq(included(n, &last), most);
}

static uint64_t expired(const struct node *n, int64_t age) {
        struct history_moment limit;
        struct timestamp begin;

        return timeline_expired(n->timeline, (uint64_t)(age / SECOND), &limit, &begin)
                       ? included(n, &limit)
                       : 0;
}

START_TEST(within_a_boot_durations_and_ages_are_exact) {
        const int64_t errors[] = {0, 0, -YEAR, YEAR, -15 * MINUTE, 3 * SECOND};

        for (uint64_t seed = 1; seed <= 20; seed++) {
                uint64_t state = seed;
                struct node n;
                start(&n);
                for (unsigned i = 0; i < OPS; i++) {
                        if (next_random(&state) % 8 == 0)
                                n.error = errors[next_random(&state) % ARRAY_LEN(errors)];
                        change(&n, errors[next_random(&state) % ARRAY_LEN(errors)]);
                }
                for (uint64_t i = 0; i < OPS; i++) {
                        const int64_t age = n.time - n.made[i] - SECOND;
                        means(&n, reading(&n).wall - age, true, i + 1, i + 1);
                        ck_assert_uint_eq(expired(&n, age), i + 1);
                }
                timeline_free(n.timeline);
        }
}
END_TEST

START_TEST(the_time_between_boots_counts_for_when_but_not_for_age) {
        struct node n;

        start(&n);
        change(&n, 0);
        change(&n, 0);
        reboot(&n, DAY, YEAR);
        change(&n, 0);
        ck_assert_uint_eq(expired(&n, 6 * MINUTE), 0);
        ck_assert_uint_eq(expired(&n, 4 * MINUTE), 1);
        n.error = 0;
        pass(&n, 0);
        means(&n, n.made[0], true, 1, 1);
        means(&n, n.made[1] + DAY / 2, true, 2, 2);
        reboot(&n, 0, -15 * MINUTE);
        change(&n, 0);
        reboot(&n, 0, -16 * MINUTE);
        means(&n, reading(&n).wall - MINUTE / 2, true, 3, 4);
        timeline_free(n.timeline);
}
END_TEST

static void fetch(struct node *n, int64_t written) {
        pass(n, 0);
        record(n, timeline_stamp_fetched(n->timeline, (struct position){1, n->n}, 2, written));
}

START_TEST(a_skew_that_began_during_an_absence_voids_its_times) {
        struct node n;

        start(&n);
        change(&n, 0);
        pass(&n, DAY);
        const int64_t written = n.time - 60 * MINUTE;
        fetch(&n, written);
        pass(&n, 0);
        means(&n, written - MINUTE, false, 1, 1);
        means(&n, written + MINUTE, false, 2, 2);
        change(&n, -15 * MINUTE);
        means(&n, written - MINUTE, false, 1, 2);
        means(&n, written + MINUTE, false, 1, 2);
        pass(&n, DAY);
        fetch(&n, n.time - 75 * MINUTE); /* now the skew is known */
        ck_assert_int_eq(n.stamps[3], n.time - 60 * MINUTE);
        timeline_free(n.timeline);
}
END_TEST

START_TEST(times_stay_unknown_until_an_operation_has_one) {
        struct node n;

        start(&n);
        change(&n, 0);
        pass(&n, 10 * MINUTE);
        fetch(&n, n.time - YEAR);
        fetch(&n, 0);
        fetch(&n, n.time - 2 * MINUTE);
        pass(&n, 0);
        means(&n, n.time - 5 * MINUTE, true, 1, 3);
        means(&n, n.time - MINUTE, true, 4, 4);
        timeline_free(n.timeline);
}
END_TEST

/* The daemon dies just after a change, which the next one replays. */
static void crash(struct node *n, int64_t downtime) {
        const int64_t written = reading(n).wall + MINUTE;

        n->time += MINUTE + downtime;
        record(n, timeline_stamp_replayed(n->timeline, (struct position){1, n->n}, 1, written,
                                          reading(n)));
        pass(n, 0);
}

START_TEST(a_time_before_a_crash_is_found_when_the_clock_repeats_it) {
        struct node n;

        start(&n);
        change(&n, 0);
        crash(&n, 10 * MINUTE);
        const int64_t crashed = n.stamps[1];
        change(&n, 0);
        n.error = crashed + MINUTE - n.time;
        pass(&n, 0);
        change(&n, n.error);
        n.error = -YEAR;
        pass(&n, 0);
        means(&n, crashed + 5 * MINUTE, false, 2, 2);
        means(&n, crashed + 2 * MINUTE, false, 2, 4);
        timeline_free(n.timeline);
}
END_TEST

START_TEST(a_time_before_a_crash_is_never_taken_for_another) {
        const int64_t errors[] = {0, -YEAR, YEAR, -15 * MINUTE, 5 * MINUTE};

        for (uint64_t seed = 1; seed <= 20; seed++) {
                uint64_t state = seed;
                struct node n;
                start(&n);
                while (n.n < OPS) {
                        n.error = errors[next_random(&state) % ARRAY_LEN(errors)];
                        pass(&n, 0);
                        change(&n, n.error);
                        crash(&n, (int64_t)(1 + next_random(&state) % 20) * MINUTE);
                }
                for (uint64_t i = 0; i < OPS; i++) {
                        const struct timestamp read = timeline_timestamp(n.stamps[i] + SECOND);
                        struct history_moment first, last;
                        ck_assert_int_eq(timeline_find(n.timeline, read, false, &first, &last),
                                         TIMELINE_FOUND);
                        ck_assert_uint_le(included(&n, &first), i + 1);
                        ck_assert_uint_ge(included(&n, &last), i + 1);
                }
                timeline_free(n.timeline);
        }
}
END_TEST

START_TEST(catching_up_with_a_wrong_clock_leaves_later_times_exact) {
        struct node n;

        start(&n);
        change(&n, 0);
        reboot(&n, DAY, YEAR);
        fetch(&n, n.time - MINUTE);
        pass(&n, MINUTE);
        n.error = 0;
        change(&n, 0);
        change(&n, 0);
        means(&n, n.made[2] + SECOND, false, 3, 3);
        timeline_free(n.timeline);
}
END_TEST

START_TEST(endless_steps_cost_times_but_no_versions) {
        struct node n;

        start(&n);
        change(&n, 0);
        change(&n, 0);
        for (unsigned i = 0; i < 2 * TIMELINE_ERAS_MAX; i++) {
                n.error += DAY;
                pass(&n, SECOND);
        }
        means(&n, n.made[0], false, 0, 2);
        ck_assert_uint_eq(expired(&n, DAY), 0);
        timeline_free(n.timeline);
}
END_TEST

START_TEST(the_bytes_are_those_of_the_golden_file) {
        CLEANUP(timeline_freep) struct timeline *decoded = NULL;
        g_autoptr(GString) hex = g_string_new("");
        g_autofree char *golden = NULL;
        CLEANUP(enc_done) struct enc e;
        struct node n;
        struct dec d;

        start(&n);
        change(&n, -YEAR);
        n.error = DAY;
        change(&n, 0);
        reboot(&n, DAY, 0);
        fetch(&n, 1);
        pass(&n, MINUTE);
        timeline_begin_epoch(n.timeline, (struct position){1, 0});
        timeline_begin_epoch(n.timeline, (struct position){3, 300});
        enc_init(&e, MIB);
        timeline_encode(n.timeline, &e);
        timeline_free(n.timeline);
        for (size_t i = 0; i < e.len; i++)
                g_string_append_printf(hex, "%02x", e.data[i]);
        ck_assert(g_file_get_contents(unit_data("history/timeline-2.hex"), &golden, NULL, NULL));
        ck_assert_str_eq(hex->str, g_strstrip(golden));
        for (size_t len = 0; len <= e.len; len++) {
                dec_init(&d, e.data, len);
                ck_assert_int_eq(timeline_decode(&d, &decoded), len < e.len ? -EBADMSG : 0);
        }
        n.timeline = decoded;
        means(&n, n.made[0], false, 1, 1);
        size_t n_epochs = 0;
        ck_assert_uint_eq(timeline_epochs(decoded, &n_epochs)[1].seq, 300);
        ck_assert_uint_eq(n_epochs, 2);
}
END_TEST

START_TEST(forks_are_stored_as_in_the_golden_file) {
        static const struct history_fork fork = {{2, 0}, {3, 200}};
        CLEANUP(timeline_freep) struct timeline *t = timeline_new(), *decoded = NULL;
        g_autoptr(GString) hex = g_string_new("");
        g_autofree char *golden = NULL;
        CLEANUP(enc_done) struct enc e;
        size_t n = 0;
        struct dec d;

        timeline_add_fork(t, &fork);
        enc_init(&e, MIB);
        timeline_encode(t, &e);
        for (size_t i = 0; i < e.len; i++)
                g_string_append_printf(hex, "%02x", e.data[i]);
        ck_assert(g_file_get_contents(unit_data("history/timeline-3.hex"), &golden, NULL, NULL));
        ck_assert_str_eq(hex->str, g_strstrip(golden));
        for (size_t len = 0; len <= e.len; len++) {
                dec_init(&d, e.data, len);
                ck_assert_int_eq(timeline_decode(&d, &decoded), len < e.len ? -EBADMSG : 0);
        }
        ck_assert_mem_eq(timeline_forks(decoded, &n), &fork, sizeof(fork));
        ck_assert_uint_eq(n, 1);
}
END_TEST

START_TEST(version_1_is_read_whole) {
        CLEANUP(timeline_freep) struct timeline *t = NULL;
        g_autofree char *hex = NULL;
        CLEANUP(enc_done) struct enc old, again;
        struct dec d;

        enc_init(&old, MIB);
        enc_init(&again, MIB);
        ck_assert(g_file_get_contents(unit_data("history/timeline-1.hex"), &hex, NULL, NULL));
        for (const char *p = g_strstrip(hex); *p; p += 2)
                enc_u8(&old,
                       (uint8_t)(g_ascii_xdigit_value(p[0]) * 16 + g_ascii_xdigit_value(p[1])));
        dec_init(&d, old.data, old.len);
        ck_assert_int_eq(timeline_decode(&d, &t), 0);
        timeline_encode(t, &again);
        ck_assert_uint_eq(again.len, old.len + 1); /* the count of epochs */
        ck_assert_mem_eq(again.data + 1, old.data + 1, old.len - 1);
}
END_TEST

static Suite *timeline_suite(void) {
        const TTest *const tests[] = {within_a_boot_durations_and_ages_are_exact,
                                      the_time_between_boots_counts_for_when_but_not_for_age,
                                      a_skew_that_began_during_an_absence_voids_its_times,
                                      times_stay_unknown_until_an_operation_has_one,
                                      a_time_before_a_crash_is_found_when_the_clock_repeats_it,
                                      a_time_before_a_crash_is_never_taken_for_another,
                                      catching_up_with_a_wrong_clock_leaves_later_times_exact,
                                      endless_steps_cost_times_but_no_versions,
                                      the_bytes_are_those_of_the_golden_file,
                                      forks_are_stored_as_in_the_golden_file,
                                      version_1_is_read_whole};

        return suite_of("timeline", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(timeline_suite)
