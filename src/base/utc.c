/* utc.c: see utc.h. */
#include "base/utc.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

/* false: the calendar ends before. */
static bool seconds_text(int64_t sec, char buf[UTC_TEXT]) {
        time_t t = (time_t)sec;
        struct tm tm;

        return gmtime_r(&t, &tm) && strftime(buf, UTC_TEXT, "%Y-%m-%dT%H:%M:%S", &tm) > 0;
}

const char *utc_text(int64_t sec, char buf[UTC_TEXT]) {
        if (seconds_text(sec, buf))
                (void)strcat(buf, "Z"); /* UTC_TEXT has room */
        else
                (void)strcpy(buf, "?");
        return buf;
}

const char *utc_text_ms(int64_t sec, uint32_t nsec, char buf[UTC_TEXT]) {
        if (seconds_text(sec, buf))
                (void)snprintf(buf + strlen(buf), 8, ".%03uZ", nsec / 1000000u % 1000u);
        else
                (void)strcpy(buf, "?");
        return buf;
}

const char *utc_text_ns(int64_t sec, uint32_t nsec, char buf[UTC_TEXT]) {
        const time_t t = (time_t)sec;
        struct tm tm;

        if (!gmtime_r(&t, &tm) ||
            snprintf(buf, UTC_TEXT, "%04lld-%02d-%02dT%02d:%02d:%02d.%09uZ", tm.tm_year + 1900LL,
                     tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, nsec) >= UTC_TEXT)
                (void)strcpy(buf, "?");
        return buf;
}
