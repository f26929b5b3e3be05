/* synced.h (private to repl): how far all synced members have come. Pure.
 *
 * Every guarantee about acknowledged writes rests on these minima, so the simulator replaces each
 * of them by a weaker one (variant.h). It can only do so for calls from another file. */
#pragma once

#include "machine.h"

/* The highest sequence that all have acknowledged, or have on disk. 0 if no member is synced. */
uint64_t synced_min_acked(const struct repl *r);
uint64_t synced_min_medium(const struct repl *r);
