/* times.h: times as the commands print them. Main thread only. */
#pragma once

#include "core/feed.h"
#include "store/history.h"

#define TIME_TEXT 48
#define WHEN_TEXT 64
#define MARK_TEXT (POSITION_TEXT + TIME_TEXT + 4)

/* Local time, "2026-11-30 18:05:00". If standard output is a terminal, " +0100" or " UTC" follows.
 * Options that take a time take both forms. */
const char *local_time_text(int64_t sec, char buf[TIME_TEXT]);
const char *mark_text(struct history_mark m, char buf[MARK_TEXT]);    /* "3.1042 (local time)" */
const char *exact_time_text(struct timestamp t, char buf[WHEN_TEXT]); /* UTC, with nanoseconds */
