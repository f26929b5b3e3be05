/* history_thin.h (private to store): which versions a busy path loses. Pure.
 *
 * A path keeps its newest history_versions_max saves, and as many older versions besides.
 *
 * A save holds the state before it, which lasted from the end of the previous save. Those whose
 * states lasted the shortest time go first. To a lesser degree, a state also counts for the length
 * of the gap that it would leave, so that equal ones end up evenly spread.
 *
 * A run is a series of steps by one person, or by one job. The state between two runs is credited
 * with the duration of the longest run near it, so the steps within that run go first. Writers that
 * alternate have no long runs, and so gain nothing. These go last:
 * - the newest saves, oldest first, and only if the bytes do not suffice for them;
 * - the state before the last run;
 * - a state that lasted long compared with all that followed it, since an undo of a burst needs it;
 * - the oldest one and the newest few, which only go from the old end (history_prune.c).
 *
 * The last step of a gap stays, as it says when the next state began. It counts as a version. */
#pragma once

#include "history/history_author.h"

#define THIN_VERSIONS_MIN 5u /* a lower limit has room only for the newest versions */

/* How many versions a path may have in all. */
static inline uint64_t thin_capacity(uint64_t versions_max) {
        return versions_max < THIN_VERSIONS_MIN ? versions_max : 2 * versions_max;
}

/* How many of them one checkpoint adds. A busy path pays for these at every checkpoint. */
static inline uint64_t thin_intake(uint64_t versions_max) {
        return versions_max + MIN_OF(versions_max, (uint64_t)16);
}

enum thin_fate { THIN_KEPT, THIN_ENDS_GAP, THIN_GONE };

struct thin_step {
        int64_t ns;     /* not needed for the last step */
        uint64_t bytes; /* that it would free */
        bool continues; /* a save */
        enum thin_fate fate;
        struct thin_author author; /* not needed for the last step */
};

struct thin_goal {
        uint64_t versions; /* history_versions_max */
        uint64_t capacity; /* 0: thin_capacity */
        uint64_t bytes;    /* to free */
        uint64_t fitting;  /* with `bytes`: how many of the newest saves have room */
        int64_t oldest_ns; /* how long the oldest content lasted; 0: unknown */
};

/* Changes the fates of the steps, which are oldest first. The goal may not be reached. */
void thin_choose(struct thin_step *steps, size_t n, struct thin_goal goal);
