/* when.c: see when.h. */
#include "base/when.h"

#include "base/units.h"

#include <glib.h>
#include <string.h>
#include <time.h>

#define DAY_S     86400
#define DIGITS    "0123456789"
#define NS_PER_MS 1000000u

static errint_t parse_ago(const char *text, int64_t now_ms, int64_t *ret_ms) {
        size_t len = strlen(text) - (g_str_has_suffix(text, " ago") ? strlen(" ago") : 0);
        g_autofree char *duration = g_strndup(text, len);
        uint64_t ms = 0;

        if (len == 0 || !g_ascii_isalpha(duration[len - 1]) ||
            parse_duration_within(duration, 0, INT64_MAX, &ms) < 0)
                return -EINVAL;
        *ret_ms = MAX_OF(now_ms, 0) - (int64_t)ms;
        return 0;
}

/* Returns the rest of the text, or NULL. */
static const char *read_calendar(const char *text, struct tm *ret, int *ret_ms) {
        static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S",
                                            "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M", "%Y-%m-%d"};
        const char *rest = NULL;
        size_t form = 0;

        if (strspn(text, DIGITS) != 4) /* 01-02-03 can be read in three ways */
                return NULL;
        for (; !rest && form < ARRAY_LEN(forms); form++) {
                *ret = (struct tm){0};
                rest = strptime(text, forms[form], ret);
        }
        if (!rest || !g_date_valid_dmy((GDateDay)ret->tm_mday, (GDateMonth)(ret->tm_mon + 1),
                                       (GDateYear)(ret->tm_year + 1900)))
                return NULL;
        *ret_ms = 0;
        if (form <= 2 && rest[0] == '.' && g_ascii_isdigit(rest[1])) {
                rest++;
                for (int scale = 100; g_ascii_isdigit(*rest); rest++, scale /= 10)
                        *ret_ms += scale * (*rest - '0');
        }
        return rest;
}

static long offset_at(time_t t) {
        struct tm tm;
        return localtime_r(&t, &tm) ? tm.tm_gmtoff : 0;
}

/* `wall` is a local time, counted as if it were UTC. The zone has at most two offsets near it. */
static errint_t from_local(time_t wall, time_t *ret) {
        tzset();
        long before = offset_at(wall - DAY_S);
        long after = offset_at(wall + DAY_S);
        bool fits_before = offset_at(wall - before) == before;
        bool fits_after = offset_at(wall - after) == after;

        if (before != after && fits_before == fits_after) {
                *ret = wall - MAX_OF(before, after);
                return -EDOM;
        }
        *ret = wall - (fits_before ? before : after);
        return 0;
}

/* A copy of the text, with the date in place of "today" or "yesterday" at its beginning. */
static char *with_date(const char *text, int64_t now_ms) {
        const size_t len = strcspn(text, " ");
        const bool today = len == strlen("today") && g_ascii_strncasecmp(text, "today", len) == 0;
        const time_t now = now_ms / 1000;
        struct tm tm;

        if (!today && (len != strlen("yesterday") || g_ascii_strncasecmp(text, "yesterday", len)))
                return g_strdup(text);
        tzset();
        const time_t day = now + offset_at(now) - (today ? 0 : DAY_S);
        return gmtime_r(&day, &tm) ? g_strdup_printf("%04d-%02d-%02d%s", tm.tm_year + 1900,
                                                     tm.tm_mon + 1, tm.tm_mday, text + len)
                                   : g_strdup(text);
}

errint_t parse_time(const char *text, int64_t now_ms, int64_t *ret_ms) {
        struct tm tm;
        struct tm zone = {0};
        int ms = 0;

        if (strcmp(text, "now") == 0) {
                *ret_ms = now_ms;
                return 0;
        }
        const char *rest = read_calendar(text, &tm, &ms);
        if (!rest)
                return parse_ago(text, now_ms, ret_ms);

        time_t t = timegm(&tm);
        errint_t error = 0;
        if (*rest == '\0') {
                error = from_local(t, &t);
        } else if (strcmp(rest + strspn(rest, " "), "UTC") != 0) {
                rest = strptime(rest, "%z", &zone);
                if (!rest || *rest)
                        return -EINVAL;
                t -= zone.tm_gmtoff;
        }
        *ret_ms = (int64_t)t * 1000 + ms;
        return error;
}

static bool parse_position(const char *text, struct when *ret) {
        size_t n = strspn(text, DIGITS);
        size_t m = text[n] == '.' ? strspn(text + n + 1, DIGITS) : 0;

        if (n == 0 || n > 18 || m == 0 || m > 18 || text[n + 1 + m] != '\0')
                return false;
        *ret = (struct when){.kind = WHEN_POSITION,
                             .epoch = strtoull(text, NULL, 10),
                             .seq = strtoull(text + n + 1, NULL, 10)};
        return true;
}

/* Such as 03/04/2026, 3.4.26 or 18:05. */
static bool is_partial_date(const char *text) {
        size_t n = strspn(text, DIGITS);
        return n > 0 && n <= 2 && text[n] && strchr("/.-:", text[n]) &&
               text[strspn(text, DIGITS "/.-: ")] == '\0';
}

/* What parse_time rounds away. Several changes fit into a millisecond. */
static uint32_t below_ms(const char *text) {
        const char *fraction = strchr(text, '.');
        size_t digits = fraction ? strspn(fraction + 1, DIGITS) : 0;
        uint32_t nsec = 0;

        for (size_t i = 4; i <= 9; i++)
                nsec = 10 * nsec + (i <= digits ? (uint32_t)(fraction[i] - '0') : 0);
        return nsec;
}

static const char *parse_when(const char *given, int64_t now_sec, uint32_t now_nsec, bool earliest,
                              struct when *ret) {
        const int64_t now_ms = now_sec * 1000 + now_nsec / NS_PER_MS;
        g_autofree char *text = with_date(given, now_ms);
        int64_t ms = 0, unused = 0;

        if (parse_position(text, ret))
                return NULL;
        errint_t r = parse_time(text, now_ms, &ms);
        if (r == -EDOM && !earliest)
                return "this local time is ambiguous, as the clocks changed; add a zone (+01:00)";
        if (r == -EINVAL)
                return is_partial_date(text) ? "the date is ambiguous; write YYYY-MM-DD HH:MM"
                                             : "give a position such as 3.1042, or " TIME_SYNTAX
                                               "; today 09:00 and yesterday work too";
        const bool counted = strcmp(text, "now") == 0 || parse_ago(text, now_ms, &unused) == 0;
        const uint32_t rest = counted ? now_nsec % NS_PER_MS : below_ms(text);
        const int64_t ago_ms = counted ? MAX_OF(now_ms, 0) - ms : 0;
        ms = MAX_OF(ms, 0);
        *ret = (struct when){.kind = WHEN_TIME,
                             .sec = ms / 1000,
                             .nsec = (uint32_t)(ms % 1000) * NS_PER_MS + rest,
                             .counted = counted,
                             .ago_ms = ago_ms};
        return NULL;
}

const char *when_parse(const char *text, int64_t now_sec, uint32_t now_nsec, struct when *ret) {
        return parse_when(text, now_sec, now_nsec, false, ret);
}

const char *when_parse_earliest(const char *text, int64_t now_sec, uint32_t now_nsec,
                                struct when *ret) {
        return parse_when(text, now_sec, now_nsec, true, ret);
}
