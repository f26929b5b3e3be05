/* utc.h: a time as people and JSON get it. Any thread. */
#pragma once

#include "base/base.h"

#define UTC_TEXT 48 /* bytes of the longest, with its zero */

/* "2026-11-30T17:54:44Z"; "?" where the calendar ends. Returns buf. */
const char *utc_text(int64_t sec, char buf[UTC_TEXT]);
/* "2026-11-30T17:54:44.125Z"; nsec: below 10^9. */
const char *utc_text_ms(int64_t sec, uint32_t nsec, char buf[UTC_TEXT]);
/* "2026-11-30T17:54:44.125000000Z", as RFC 3339 has it: the year has at least four digits. */
const char *utc_text_ns(int64_t sec, uint32_t nsec, char buf[UTC_TEXT]);
