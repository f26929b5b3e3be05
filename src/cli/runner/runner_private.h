/* runner_private.h: the process in which rollout/runner.h runs. runner.c looks and sleeps, and
 * runner_steps.c does what the runner asks for. */
#pragma once

#include "changes.h"
#include "reporter.h"
#include "rollout/runner.h"
#include "service/check_outputs.h"
#include "withdrawal.h"

/* Work whose cost grows with the number of files, and that nothing has asked for. */
struct chore {
        uint64_t done_ms, took_ms;
        bool wanted; /* whatever the pace */
};
bool chore_is_due(const struct chore *c);
void chore_done(struct chore *c, uint64_t began_ms);

struct worker {
        const struct cli *cli;
        const struct definition *definition;
        struct runner runner;
        struct view view;
        struct reporter reporter;
        struct changes changes;
        int turn;
        bool has_begun;
        char logged[STEP_RESTORE]
                   [STATE_TEXT]; /* for which change the journal has a step's output */

        struct path_set paths;
        json_t *named; /* what those were resolved from */
        struct chore reading, survey, comparison;
        bool is_hidden;          /* one of them lies in a directory that not everybody can list */
        struct position checked; /* as in the report */
        uint64_t checked_ms;

        GTree *files;                         /* that are staged */
        struct file_count conflicts, reowned; /* of the installation, as in struct findings */
        char saved[REPORT_TEXT];
        uint64_t pulsed_ms;

        struct withdrawal withdrawal;
        struct check_outputs outputs;
};

/* Without a beat, the others would take a runner that reads many files for dead. */
void worker_on_reading(void *worker);

extern const struct runner_host worker_host;
