/* times.c: see times.h. */
#include "times.h"

#include "base/env.h"

#include <inttypes.h>
#include <time.h>

static const char *local_text(int64_t sec, bool with_zone, char buf[TIME_TEXT]) {
        const time_t t = sec;
        struct tm tm;

        if (!localtime_r(&t, &tm))
                return "?";
        const size_t n = strftime(buf, TIME_TEXT, "%Y-%m-%d %H:%M:%S", &tm);
        if (!with_zone)
                return buf;
        /* An offset, because abbreviations are ambiguous: three zones are called IST. */
        if (tm.tm_gmtoff != 0)
                (void)strftime(buf + n, TIME_TEXT - n, " %z", &tm); /* fits */
        else
                (void)g_strlcat(buf, " UTC", TIME_TEXT);
        return buf;
}

const char *local_time_text(int64_t sec, char buf[TIME_TEXT]) {
        return local_text(sec, cli_terminal_width() > 0, buf);
}

const char *plain_time_text(int64_t sec, char buf[TIME_TEXT]) {
        return local_text(sec, false, buf);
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

const char *listed_time(int64_t sec, char buf[TIME_TEXT]) {
        return (cli_terminal_width() > 0 ? local_time_text : utc_text)(sec, buf);
}

const char *reported_time(const char *utc, char buf[TIME_TEXT]) {
        int64_t ms = 0;

        return cli_terminal_width() > 0 && parse_time(utc, 0, &ms) == 0
                       ? local_time_text(ms / 1000, buf)
                       : utc;
}

const char *listed_position(struct position pos, enum position_style piped,
                            char buf[LISTED_POSITION_TEXT]) {
        if (cli_terminal_width() > 0)
                position_text(pos, buf);
        else if (piped == POSITION_AS_PAIR)
                (void)snprintf(buf, LISTED_POSITION_TEXT, "(%" PRIu64 ", %" PRIu64 ")", pos.epoch,
                               pos.seq); /* fits */
        else
                (void)snprintf(buf, LISTED_POSITION_TEXT, "epoch %" PRIu64 ", sequence %" PRIu64,
                               pos.epoch, pos.seq); /* fits */
        return buf;
}

int when_option(const struct cli *cli, const char *option, struct when *ret) {
        const char *value = arg_text(&cli->args, option);
        struct timestamp now;
        char quoted[96];

        env_system()->realtime(NULL, &now.sec, &now.nsec);
        const char *fault = (strcmp(option, "--since") == 0 ? when_parse_earliest : when_parse)(
                value, now.sec, now.nsec, ret);
        return fault ? cli_fail(cli, CTL_USAGE, "%s: bad value %s: %s", option,
                                log_quote(value, strlen(value), quoted, sizeof(quoted)), fault)
                     : 0;
}
