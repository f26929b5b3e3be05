/* reporter.h: publishes a runner's report (rollout/report.h) and its messages.
 *
 * The runner's memory restores the report after the daemon has restarted, and the daemon's copy
 * restores the memory after the runner has. After a boot there is only the record (record.h).
 * Main thread only. */
#pragma once

#include "service/view.h"

struct reporter {
        struct view *view; /* the caller sets these two; the rest begins as zeros */
        struct report *report;

        /* Objects, whose keys are paths. Only the record has them. */
        json_t *seen;       /* those of the definition that have existed */
        json_t *good_links; /* where the links of the last good state led */
        bool delivered;     /* the last reporter_publish has succeeded */

        char *published, *complaint; /* private from here */
        json_t *saved, *status;
        uint64_t saved_ms;
};

void reporter_refresh(struct reporter *r); /* after each view_open */
void reporter_recall(struct reporter *r);  /* fills the report; once, after view_read_reports */
bool reporter_publish(struct reporter *r); /* needs an open view */
void reporter_beat(struct reporter *r);    /* repeats the last report with a new beat */
void reporter_done(struct reporter *r);    /* says that the runner has stopped */

/* To standard error, once for as long as it stays the same; NULL ends it. */
void reporter_complain(struct reporter *r, const char *text);
/* As `say` in rollout/runner.h. It does nothing if the text is NULL. */
void reporter_say(struct reporter *r, const char *severity, const char *text, const char *detail);
