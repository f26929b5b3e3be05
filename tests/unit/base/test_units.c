#include "base/units.h"
#include "base/when.h"
#include "unit.h"

#include <glib.h>
#include <inttypes.h>

struct example {
        const char *text;
        uint64_t value;
};

START_TEST(sizes) {
        static const struct example good[] = {{"0", 0},
                                              {"17 B", 17},
                                              {"32MiB", 32u << 20},
                                              {"32m", 32u << 20},
                                              {"16 MB", 16u << 20},
                                              {"1.5G", 3u << 29},
                                              {"1.1k", 1126},
                                              {"0.9999999999999999999999T", 1099510528264},
                                              {"18446744073709551615", UINT64_MAX}};
        static const char *const bad[] = {"",     "M",   "-1",   "+1",   "1.5", "1.G",   ".5G",
                                          "1,5G", "1e3", "0x10", "1K1K", " 1",  "1 MiBs"};
        uint64_t v = 0;

        for (size_t i = 0; i < ARRAY_LEN(good); i++) {
                ck_assert_msg(parse_bytes(good[i].text, &v) == 0, "%s", good[i].text);
                ck_assert_uint_eq(v, good[i].value);
        }
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_msg(parse_bytes(bad[i], &v) == -EINVAL, "%s", bad[i]);
        ck_assert_int_eq(parse_bytes("18446744073709551616", &v), -ERANGE);
        ck_assert_int_eq(parse_bytes("16777216T", &v), -ERANGE);
        ck_assert_int_eq(parse_bytes("0.0001K", &v), -EINVAL);
        ck_assert_int_eq(parse_bytes("0.0000001K", &v), -EINVAL);
        ck_assert_int_eq(parse_bytes("0.000K", &v), 0);
}
END_TEST

START_TEST(durations) {
        static const struct example good[] = {{"5", 5000},
                                              {"0.25", 250},
                                              {"5m", 300000},
                                              {"5min", 300000},
                                              {"5 Minutes", 300000},
                                              {"500ms", 500},
                                              {"1h30m", 5400000},
                                              {"1h 30m", 5400000},
                                              {"1.5d", 129600000},
                                              {"2w", 1209600000},
                                              {"never", DURATION_NEVER}};
        static const char *const bad[] = {"", "s", "1h30", "1 2", "5mo", "-5s", "1:30", "5s,"};
        uint64_t v = 0;

        for (size_t i = 0; i < ARRAY_LEN(good); i++) {
                ck_assert_msg(parse_duration(good[i].text, &v) == 0, "%s", good[i].text);
                ck_assert_uint_eq(v, good[i].value);
        }
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_msg(parse_duration(bad[i], &v) == -EINVAL, "%s", bad[i]);
        ck_assert_int_eq(parse_duration("99999999999999w", &v), -ERANGE);
        ck_assert_int_eq(parse_duration("0.5ms", &v), -EINVAL);
        ck_assert_int_eq(parse_duration_within("never", 1, 1000, &v), -ERANGE);
        ck_assert_int_eq(parse_duration_within("999ms", 1000, 2000, &v), -ERANGE);
}
END_TEST

START_TEST(ages) {
        static const struct example days[] = {{"3months", 90}, {"1 Month", 30}, {"1.5mo", 45},
                                              {"1y", 365},     {"1y6mo", 545},  {"2 years", 730},
                                              {"90d", 90},     {"1440M", 1}};
        uint64_t v = 0;

        for (size_t i = 0; i < ARRAY_LEN(days); i++) {
                ck_assert_msg(parse_age(days[i].text, &v) == 0, "%s", days[i].text);
                ck_assert_uint_eq(v, days[i].value * 86400000);
        }
        ck_assert_int_eq(parse_age("999999999999y", &v), -ERANGE);
        ck_assert_int_eq(parse_duration("1y", &v), -EINVAL);
}
END_TEST

START_TEST(times) {
        static const int64_t noon = INT64_C(1796040000000); /* 2026-11-30 12:00 UTC */
        static const struct {
                const char *text;
                int64_t after_noon_ms;
        } good[] = {{"now", 0},
                    {"10m ago", -600000},
                    {"5min", -300000},
                    {"2026-11-30", -13 * INT64_C(3600000)},
                    {"2026-11-30 13:00", 0},
                    {"2026-11-30T12:00:09Z", 9000},
                    {"2026-11-30T12:00:09.25Z", 9250},
                    {"2026-11-30 12:00 UTC", 0},
                    {"2026-11-30T14:00:00+02:00", 0}};
        static const char *const bad[] = {
                "",         "10",         " ago",       "never",
                "01/02/26", "26-11-30",   "2026-02-30", "2026-11-30 25:00",
                "3.1042",   "2026-11-30x"};
        int64_t ms = 0;

        ck_assert(g_setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", true));
        for (size_t i = 0; i < ARRAY_LEN(good); i++) {
                ck_assert_msg(parse_time(good[i].text, noon, &ms) == 0, "%s", good[i].text);
                ck_assert_int_eq(ms - noon, good[i].after_noon_ms);
        }
        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_msg(parse_time(bad[i], noon, &ms) == -EINVAL, "%s", bad[i]);
        ck_assert_int_eq(parse_time("2026-10-25 02:30", noon, &ms), -EDOM); /* comes twice */
        ck_assert_int_eq(ms, INT64_C(1792888200000));
        ck_assert_int_eq(parse_time("2026-03-29 02:30", noon, &ms), -EDOM); /* is skipped */
        ck_assert_int_eq(parse_time("2026-10-25 03:00", noon, &ms), 0);
        ck_assert_int_eq(ms, INT64_C(1792893600000));
}
END_TEST

START_TEST(random_values_survive_formatting) {
        g_autoptr(GRand) random = g_rand_new_with_seed(20);

        for (int i = 0; i < 2000; i++) {
                uint64_t n = g_rand_int(random);
                uint64_t v = 0;
                int64_t ms = 0;
                g_autofree char *size =
                        g_strdup_printf("%" PRIu64 ".%03uK", n / 8, (unsigned)(n % 8 * 125));
                g_autofree char *span = g_strdup_printf("%" PRIu64 "h%" PRIu64 "m %" PRIu64 "ms",
                                                        n / 3600000, n / 60000 % 60, n % 60000);
                g_autoptr(GDateTime) date = g_date_time_new_from_unix_utc((gint64)n);
                g_autofree char *iso = g_date_time_format_iso8601(date);

                ck_assert(parse_bytes(size, &v) == 0 && v == n * 128);
                ck_assert(parse_duration(span, &v) == 0 && v == n);
                ck_assert(parse_time(iso, 0, &ms) == 0 && ms == (int64_t)n * 1000);
        }
}
END_TEST

static Suite *suite_units(void) {
        const TTest *const tests[] = {sizes, durations, ages, times,
                                      random_values_survive_formatting};
        return suite_of("units", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_units)
