/* history_probe.h (private to store): whether the history's tables are sound, in constant memory.
 *
 * A scan (history_scan.h) keeps every row, so that it can name and repair what is wrong. Scrubs
 * and readers nearly always find nothing, so they probe first. The probe reads the
 * same rows and pages, but compares the tables by sums of hashes of the ids that they share. */
#pragma once

#include "history/history_format.h"
#include "home/home.h"

/* So small that checking all of it delays no command noticeably. */
static inline bool history_is_small(const struct history_meta *m) {
        return m->count <= 16384 && m->bytes <= 16 * MIB;
}

/* True: a scan would find no fault. False also after any error. `see_place` may be NULL; it gets
 * each content in the content file, and can end the probe with false. The caller holds home_lock.
 */
typedef bool (*history_place_fn)(void *ctx, const struct history_place *place);
bool history_probe(struct home *home, history_place_fn see_place, void *ctx);
/* Of the row of history_usage. One of a newer format is sound, as it is only replaced. */
bool history_usage_is_sound(uint64_t key, const void *value, size_t len);
