/* when.c: see when.h. */
#include "base/when.h"

#include "base/units.h"

#include <glib.h>
#include <string.h>
#include <time.h>

#define DAY_S 86400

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

        if (strspn(text, "0123456789") != 4) /* 01-02-03 can be read in three ways */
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
