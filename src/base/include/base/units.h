/* units.h: sizes and durations as people write them, for files, settings and options alike.
 *
 * A number is decimal digits with an optional fraction. Blanks may precede its unit, and case does
 * not matter. The parsers return -ERANGE on overflow, and -EINVAL for bad syntax or for a fraction
 * of a byte or millisecond that would be rounded to 0. Any thread. */
#pragma once

#include "base/base.h"

#define DURATION_NEVER UINT64_MAX

/* Examples for error messages. */
#define BYTES_SYNTAX    "a size such as 64K, 32MiB or 1.5G"
#define DURATION_SYNTAX "a duration such as 500ms, 30s, 5m or 2h"
#define AGE_SYNTAX      "a duration such as 12h, 90d, 3months or 1y"

/* K, KB and KiB all mean 1024; likewise M, G and T. A fraction needs a unit and is rounded down. */
errint_t parse_bytes(const char *text, uint64_t *ret);
/* Milliseconds. Units: ms, s, m, h, d, w and their longer names; "1h30m" is a sum. A bare number
 * is seconds, and "never" is DURATION_NEVER. */
errint_t parse_duration(const char *text, uint64_t *ret_ms);
/* Likewise, but also months of 30 days (mo) and years of 365 (y). */
errint_t parse_age(const char *text, uint64_t *ret_ms);
/* A duration from min_ms to max_ms; otherwise -ERANGE. */
errint_t parse_duration_within(const char *text, uint64_t min_ms, uint64_t max_ms,
                               uint64_t *ret_ms);
