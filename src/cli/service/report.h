/* report.h: what a runner tells the others: its report (ctl/service_report.h) and its messages.
 *
 * The runner's memory restores the report after the daemon has restarted, and the daemon's copy
 * restores the memory after the runner has. After a boot there is only the record (record.h).
 * Main thread only. */
#pragma once

#include "rollout/decision.h"
#include "view.h"

struct report {
        struct view *view; /* the caller sets this; the rest begins as zeros */
        json_t *json;      /* as it is to be published */
        struct standing standing;
        uint64_t asked; /* the request of `wait` that the runner is answering */
        bool delivered; /* the last report_publish has succeeded */

        json_t *published; /* private from here */
        uint64_t beat_ms, saved_ms;
        char *complaint;
};

/* After each view_refresh. Returns true the first time. */
bool report_recall(struct report *r);
/* A value of NULL removes the key. A long text is cut. */
void report_put(struct report *r, const char *key, json_t *value); /* takes the value */
void report_set(struct report *r, const char *key, const char *text);
void report_set_position(struct report *r, const char *key); /* the view's */
bool report_publish(struct report *r);                       /* needs an open view */
void report_done(struct report *r);                          /* says that the runner has stopped */

/* To standard error, once for as long as it stays the same; NULL ends it. */
void report_complain(struct report *r, const char *text);
/* To standard error and to the cluster log, unless the text is NULL. */
void report_announce(struct report *r, const char *severity, const char *text);
