/* wear_shares.h: divides what the daemon has written among the paths and programs that caused it.
 *
 * The daemon counts only totals, and the change feed says what was changed between two looks at
 * them. Each total is divided by its cause:
 *
 * - The bytes of records go to the changes between the same two looks, by their sizes.
 * - A flush goes to the changes that it made durable. Lazy ones pay only if there is no other, as
 *   they would have waited. The flush's padding goes with it.
 * - Refreshes of the profile's config.db go to the files that are not lazy, by their flushes.
 * - Checkpoints go to all changes, by the bytes of their records.
 *
 * So the shares add up to the measured totals. No I/O. */
#pragma once

#include "cli.h"

/* The daemon's settings that decide when a change is flushed. */
struct wear_settings {
        char *lazy_paths;  /* as they were given */
        char *lazy_rooted; /* as they apply to paths of the tree */
        char *temp_names;
        uint64_t commit_interval_ms, lazy_interval_ms;
};

/* The time between two looks at the same run of a daemon. */
struct wear_interval {
        const json_t *before, *after; /* status reports */
        const json_t *events;         /* an array */
        uint64_t began_ms, ended_ms;
        const struct wear_settings *settings;
};

struct wear_share {
        char *path; /* "": changes without one, such as locks and the cluster log */
        char *program;
        uint64_t node;
        double changes, bytes, flushes;
        double log_flushes;   /* those of the flushes that are not SQLite's */
        double lazy_flushes;  /* those of them that came after lazy_interval */
        double timed_flushes; /* those that came after commit_interval; the rest were asked for */
        bool never_lazy;      /* a pattern for this path would not cover all of its changes */
};

struct wear_shares;
struct wear_shares *wear_shares_new(void);
void wear_shares_free(struct wear_shares *s);

void wear_shares_add(struct wear_shares *s, const struct wear_interval *interval);
/* Call it once, at the end. Both are arrays of struct wear_share, the dearest first; unref them.
 * A path has its dearest program, and a program its dearest path. */
void wear_shares_finish(struct wear_shares *s, GPtrArray **ret_paths, GPtrArray **ret_programs);
