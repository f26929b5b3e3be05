/* times.h: times as the commands take and print them. Main thread only. */
#pragma once

#include "base/utc.h"
#include "base/when.h"
#include "cli.h"
#include "core/feed.h"
#include "store/history.h"

#define TIME_TEXT            UTC_TEXT
#define WHEN_TEXT            64
#define MARK_TEXT            (POSITION_TEXT + TIME_TEXT + 4)
#define LISTED_POSITION_TEXT 64

/* Local time, "2026-11-30 18:05:00". If standard output is a terminal, " +0100" or " UTC" follows.
 * Options that take a time take both forms. */
const char *local_time_text(int64_t sec, char buf[TIME_TEXT]);
const char *plain_time_text(int64_t sec, char buf[TIME_TEXT]);        /* never with the zone */
const char *mark_text(struct history_mark m, char buf[MARK_TEXT]);    /* "3.1042 (local time)" */
const char *exact_time_text(struct timestamp t, char buf[WHEN_TEXT]); /* UTC, with nanoseconds */

/* For listings that give scripts UTC: local_time_text on a terminal, else utc_text. */
const char *listed_time(int64_t sec, char buf[TIME_TEXT]);
/* Likewise for a time in one of the daemon's reports, which a script gets as it is. */
const char *reported_time(const char *utc, char buf[TIME_TEXT]);

enum position_style {
        POSITION_AS_PAIR,  /* "(3, 1042)" */
        POSITION_IN_WORDS, /* "epoch 3, sequence 1042" */
};

/* "3.1042" if standard output is a terminal. A script gets the style `piped`. */
const char *listed_position(struct position pos, enum position_style piped,
                            char buf[LISTED_POSITION_TEXT]);

#define OPTION_SINCE(what)                                                                         \
        OPTION("--since WHEN",                                                                     \
               what " after a position (3.1042), a time (2026-11-30 18:05, yesterday) or a "       \
                    "duration (2h ago)",                                                           \
               .ago = true)
/* The value of a WHEN option that was given. Returns 0, or the exit status after one line. */
int when_option(const struct cli *cli, const char *option, struct when *ret);
