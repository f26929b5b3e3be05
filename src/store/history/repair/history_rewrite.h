/* history_rewrite.h (private to store): stores what a scan has saved of the tables. The
 * caller holds home_lock. */
#pragma once

#include "history/history_private.h"
#include "history_scan.h"

/* Creates the tables in a transaction of `home`. */
errint_t history_put_scan(struct history *h, const struct history_scan *scan, struct home *home);
