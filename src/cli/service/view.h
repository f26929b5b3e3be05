/* view.h: one look at a service on all present nodes: what each reports (ctl/service_report.h),
 * compared with the tree as this node has it. Main thread only. */
#pragma once

#include "cli.h"
#include "core/state.h"
#include "ctl/service_report.h"
#include "rollout/paths.h"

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

        uint64_t request; /* if set, a node that has not answered it is behind */

        int root; /* the mount; valid while there is a mountpoint */
        char *mountpoint;
        json_t *status, *members;
        struct position position; /* from before the paths were read */
        bool writable;
        GArray *nodes; /* struct view_node: those that have the service */

        GHashTable *changes, *quiet; /* private from here */
        uint64_t ring_ms;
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
/* Whether the paths of a revert are as it left them. `revert` may be NULL. */
bool view_revert_stands(struct view *v, const json_t *revert);
/* The reverts of all services that stand, each with its `service`. Asks the daemon; NULL if that
 * fails. */
json_t *view_reverts(struct view *v);
/* Of `own` and the nodes' reports, the one with the latest position under `key`, or NULL. With
 * `paths`, only those count that have the same. */
const json_t *view_latest(const struct view *v, const json_t *own, const char *key,
                          const json_t *paths);
uint64_t view_patience_ms(const struct view *v); /* outlasts a membership change */
uint64_t view_asked(const struct view *v); /* the highest request of `wait`; asks the daemon */
json_t *view_export(struct view *v, const json_t *report);     /* a copy, as it is published */
const char *view_node_name(const struct view *v, uint64_t id); /* NULL: it is absent */
/* A path of the report that the tree lacks, which may be a typo; or NULL. For display; free it. */
char *view_missing_path(const struct view *v, const json_t *report);

const char *member_value(const json_t *member);    /* from `node get NODE KEY`; NULL: not set */
const json_t *report_revert(const json_t *report); /* NULL: none */
json_t *report_local_changes(const struct definition *d); /* the value of `local`, or NULL */
bool report_is(const json_t *report, const char *phase);
/* The names of the services that any present node has, sorted; `members` is from `node get`. */
GPtrArray *report_names(const json_t *members);
/* One line: "reload on one exited with status 1 (changed by root on two); reverted". g_free it. */
char *failure_text(const json_t *failure);
