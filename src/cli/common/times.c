/* times.c: see times.h. */
#include "times.h"

#include "cli.h"

#include <inttypes.h>
#include <time.h>

const char *local_time_text(int64_t sec, char buf[TIME_TEXT]) {
        const time_t t = sec;
        struct tm tm;

        if (!localtime_r(&t, &tm))
                return "?";
        const size_t n = strftime(buf, TIME_TEXT, "%Y-%m-%d %H:%M:%S", &tm);
        if (cli_terminal_width() == 0)
                return buf;
        /* An offset, because abbreviations are ambiguous: three zones are called IST. */
        if (tm.tm_gmtoff != 0)
                (void)strftime(buf + n, TIME_TEXT - n, " %z", &tm); /* fits */
        else
                (void)g_strlcat(buf, " UTC", TIME_TEXT);
        return buf;
}

const char *mark_text(struct history_mark m, char buf[MARK_TEXT]) {
        char position[POSITION_TEXT], time[TIME_TEXT];

        position_text(m.pos, position);
        (void)snprintf(buf, MARK_TEXT, "%s (%s)", position, local_time_text(m.time.sec, time));
        return buf;
}

const char *exact_time_text(struct timestamp t, char buf[WHEN_TEXT]) {
        const time_t sec = t.sec;
        struct tm tm;
        size_t n = gmtime_r(&sec, &tm) ? strftime(buf, WHEN_TEXT, "%Y-%m-%dT%H:%M:%S", &tm) : 0;

        (void)snprintf(buf + n, WHEN_TEXT - n, ".%09" PRIu32 "Z", t.nsec);
        return buf;
}
