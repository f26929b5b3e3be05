/* sizes_trial.h: measures what replacing a file of one size costs. tests/amplification uses this
 * through the command.
 *
 * The files of a cell are written once, and everything is brought to the disk. The count begins
 * there, and ends after a checkpoint and the kernel's write-back.
 *
 * A burst replaces each file once, without a pause. Isolated edits replace ten files in turn, and
 * the timers' work follows each (sizes_timers.h). They stop after a checkpoint that the daemon has
 * made by itself, so that each is charged its share of a whole cycle. If none comes within the
 * allowed edits, the last checkpoint is shared by those, which overstates it a little. */
#pragma once

#include "sizes_files.h"
#include "sizes_result.h"
#include "sizes_timers.h"

struct sizes_trial {
        const char *directory; /* for messages */
        const struct meter *meter;
        struct bench_files files;
        struct timers timers;
        uint64_t edits;
        /* What trial_listen has heard. */
        uint64_t foreign_bytes, listened_ms;
        /* The fewest bytes per second of a measurement so far; 0 at first. */
        double slowest_rate;
};

/* The most that a cell needs. */
struct trial_extent {
        uint64_t files;    /* that exist at a time */
        uint64_t replaces; /* including the first writing of each file */
};
struct trial_extent trial_extent(const struct sizes_trial *t, const struct sizes_cell *c);

/* Fills the write-ahead log of a pmxcfs that has just started, which is dearer while it grows. */
struct cli_problem trial_warm_up(struct sizes_trial *t);
uint64_t trial_warm_up_replaces(const struct sizes_trial *t);
constexpr size_t TRIAL_WARM_UP_SIZE = 8;

/* Fills in the cell's figures. It removes its files, also after a failure or an interruption. */
struct cli_problem trial_measure(struct sizes_trial *t, struct sizes_cell *c);

/* Counts what others write during a pause. */
void trial_listen(struct sizes_trial *t, uint64_t ms);
/* Whether, at that rate, they account for more than a twentieth of some figure. */
bool trial_is_disturbed(const struct sizes_trial *t);
