/* history_probe.h (private to store): whether the history's tables are sound, in constant memory.
 *
 * A scan (history_scan.h) keeps every row, so that it can name and repair what is wrong. Readers
 * check the tables often and nearly always find nothing, so they probe first. The probe reads the
 * same rows and pages, but compares the tables by sums of hashes of the ids that they share. */
#pragma once

#include "home/home.h"

/* True: a scan would find no fault. False also after any error. The caller holds home_lock. */
bool history_probe(struct home *home);
