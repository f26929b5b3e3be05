/* view.h: one look at a service on all present nodes: what each reports (ctl/service_report.h),
 * compared with the tree as this node has it. Main thread only. */
#pragma once

#include "cli.h"
#include "core/state.h"
#include "ctl/service_report.h"
#include "paths.h"

struct view_node {
        uint64_t id;
        const char *name;
        bool self;
        json_t *report;
        bool behind;       /* it has yet to finish with the present change */
        uint64_t quiet_ms; /* for how long it has been seen behind with the same report */
};

struct view {
        const struct cli *cli; /* the caller sets these two; the rest begins as zeros */
        const char *service;

        int root; /* the mount; valid while there is a mountpoint */
        char *mountpoint;
        json_t *status, *members;
        struct position position; /* from before the paths were read */
        bool writable;
        GArray *nodes; /* struct view_node: those that have the service */

        GHashTable *changes, *quiet; /* private */
};
#define FOR_NODES(n, v)                                                                            \
        for (const struct view_node *n = (void *)(v)->nodes->data, *end_ = n + (v)->nodes->len;    \
             n < end_; n++)

/* Replaces the last look. Returns NULL, or why there is none. Prints nothing. */
const char *view_refresh(struct view *v);
void view_add(struct view *v, const json_t *member, json_t *report); /* takes the report */
void view_close(struct view *v); /* lets go of the mount, so that it can be unmounted */
void view_done(struct view *v);

/* As paths_change, but read once per look. "" if the paths cannot be read. */
const char *view_change(struct view *v, const json_t *paths);
/* Whether the paths that failed are as they were then, and have not been reverted in between.
 * `failure` may be NULL. */
bool view_blocks(struct view *v, const json_t *failure);
const char *view_node_name(const struct view *v, uint64_t id); /* NULL: it is absent */
/* A path of the report that the tree lacks, which may be a typo; or NULL. For display; free it. */
char *view_missing_path(const struct view *v, const json_t *report);

bool report_is(const json_t *report, const char *phase);
/* The names of the services that any present node has, sorted; `members` is from `node get`. */
GPtrArray *report_names(const json_t *members);
/* One line: "reload on one exited with status 1 (changed by root on two); reverted". g_free it. */
char *failure_text(const json_t *failure);
