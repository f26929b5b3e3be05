#include "base/utc.h"
#include "base/when.h"
#include "unit.h"

#include <glib.h>

#define NOW 1800000000

static int64_t seconds_of(const char *text) {
        struct when w;
        const char *fault = when_parse(text, NOW, 0, &w);

        ck_assert_msg(!fault && w.kind == WHEN_TIME, "%s: %s", text, fault);
        return w.sec;
}

static void refuses(const char *text, const char *cause) {
        struct when w;
        const char *fault = when_parse(text, NOW, 0, &w);

        ck_assert_msg(fault && strstr(fault, cause), "%s: %s", text, fault);
}

START_TEST(positions_and_durations) {
        struct when w;

        ck_assert_ptr_null(when_parse("3.1042", NOW, 0, &w));
        ck_assert(w.kind == WHEN_POSITION && w.epoch == 3 && w.seq == 1042);
        ck_assert_int_eq(seconds_of("now"), NOW);
        ck_assert_int_eq(seconds_of("10m ago"), NOW - 600);
        ck_assert_int_eq(seconds_of("2 hours ago"), NOW - 7200);
        ck_assert_int_eq(seconds_of("1w"), NOW - 7 * 86400);
        refuses("99999999999999999999999d ago", "give ");
        const char *const wrong[] = {"", " ago", "10", "10 ago", "m", "-1m", "3."};
        for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
                refuses(wrong[i], "");
}
END_TEST

START_TEST(dates) {
        struct when w;

        ck_assert_int_eq(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
        ck_assert_int_eq(seconds_of("1970-01-02"), 86400 - 3600);
        ck_assert_int_eq(seconds_of("2026-07-01 12:00"), seconds_of("2026-07-01T10:00:00Z"));
        ck_assert_int_eq(seconds_of("2026-10-25 02:30 +0100"), seconds_of("2026-10-25 01:30 UTC"));
        ck_assert_int_eq(seconds_of("2026-10-25 03:00"), seconds_of("2026-10-24T22:30-03:30"));
        ck_assert_ptr_null(when_parse("2026-01-01T00:00:00.250001Z", NOW, 0, &w));
        ck_assert_uint_eq(w.nsec, 250001000);
        refuses("2026-10-25 02:30", "ambiguous");
        refuses("2026-03-29 02:30", "ambiguous");
        refuses("03/04/2026", "ambiguous");
        refuses("3.4.26 10:00", "ambiguous");
        refuses("18:05", "ambiguous");
        refuses("2026-02-29", "give ");
        refuses("2026-01-01 24:00", "give ");
        refuses("2026-01-01 10:00 nonsense", "give ");
}
END_TEST

START_TEST(today_and_yesterday_are_local_dates) {
        const int64_t after_the_change = 1792968600; /* 2026-10-25 23:50, a day of 25 hours */
        struct when w;

        ck_assert_int_eq(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
        ck_assert_int_eq(seconds_of("today"), seconds_of("2027-01-15"));
        ck_assert_int_eq(seconds_of("today 09:00"), seconds_of("2027-01-15 09:00"));
        ck_assert_int_eq(seconds_of("Yesterday 9:05:07"), seconds_of("2027-01-14 09:05:07"));
        ck_assert_ptr_null(when_parse("yesterday", after_the_change, 7, &w));
        ck_assert(w.sec == seconds_of("2026-10-24") && w.nsec == 0 && !w.counted);
        ck_assert_ptr_nonnull(when_parse("today 02:30", after_the_change, 0, &w));
        const char *const wrong[] = {"today 25:00", "today 9", "todays", "yesterday ago"};
        for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
                refuses(wrong[i], "today 09:00");
}
END_TEST

START_TEST(a_printed_time_is_parsed_back) {
        g_autoptr(GRand) r = g_rand_new_with_seed(1);
        char text[UTC_TEXT];

        for (int i = 0; i < 10000; i++) {
                int64_t sec = (int64_t)g_rand_int(r) * 20;
                ck_assert_int_eq(seconds_of(utc_text(sec, text)), sec);
        }
}
END_TEST

static Suite *suite_moment(void) {
        const TTest *const tests[] = {positions_and_durations, dates,
                                      today_and_yesterday_are_local_dates,
                                      a_printed_time_is_parsed_back};
        return suite_of("moment", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_moment)
