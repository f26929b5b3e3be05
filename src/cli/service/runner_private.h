/* runner_private.h: what runner.c, which looks and decides, shares with runner_steps.c, which runs
 * the service's commands. */
#pragma once

#include "changes.h"
#include "report.h"
#include "turn.h"

#define BUSY_MS 100

struct runner {
        const struct cli *cli;
        const struct definition *definition;
        struct view view;
        struct report report;
        struct changes changes;
        struct turn turn;
        struct facts facts; /* of this look */

        uint64_t changed_ms, good_ms, probed_ms;
        bool confirmed;              /* the change was the same at two looks */
        char state[STATE_TEXT];      /* of the change; "" until it has settled */
        char good[STATE_TEXT];       /* the change that was last seen to be good */
        char taken_back[STATE_TEXT]; /* the change that this runner last tried to revert */
};

void runner_learn(struct runner *r, enum event e);
bool runner_is_unchanged(const struct runner *r); /* the paths, since this look */

/* The actions of decision.h. */
void runner_load(struct runner *r);
void runner_probe(struct runner *r);
void runner_restore(struct runner *r);
