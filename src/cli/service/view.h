/* view.h: one look at a service on all present nodes: what each reports (rollout/report.h),
 * compared with the tree as this node has it. Main thread only. */
#pragma once

#include "cli.h"
#include "ctl/service_report.h"
#include "rollout/report_json.h"

struct view {
        const struct cli *cli; /* the caller sets these two; the rest begins as zeros */
        const char *service;

        uint64_t request; /* if set, a node that has not answered it is behind */
        /* For paths that this user cannot list, take the change from the most recent report, if
         * that has checked the tree up to `since`. Not for runners. */
        bool believes_reports;
        struct position since;

        int root; /* the mount; valid while there is a mountpoint */
        char *mountpoint;
        json_t *status, *members;
        struct position position; /* from before the paths were read */
        bool writable, clustered;
        GArray *nodes; /* struct node_report: those that have the service */

        struct position read_at;    /* from before the followed paths were read */
        struct paths_memory memory; /* of those; the caller may set its `progress` */
        struct recall recall;

        GHashTable *digests, *quiet; /* private from here */
        struct path_set followed;
        struct paths_digests followed_digests;
        bool followed_is_read;
        uint64_t ring_ms;
};
#define FOR_NODES(n, v)                                                                            \
        for (const struct node_report *n = (void *)(v)->nodes->data, *end_ = n + (v)->nodes->len;  \
             n < end_; n++)

/* Replaces the last look. Returns NULL, or why there is none. Prints nothing. */
const char *view_refresh(struct view *v);
/* The same in two steps, between which the caller can have the followed paths read again. */
const char *view_open(struct view *v);
void view_read_reports(struct view *v);
void view_add_unreported(struct view *v, const json_t *member);
void view_close(struct view *v); /* lets go of the mount, so that it can be unmounted */
void view_done(struct view *v);

/* Reads any paths once per look. */
struct tree_reader view_tree(struct view *v);
/* The digests of these paths include their state, and last from look to look, until this or
 * view_refresh is called. */
void view_follow(struct view *v, const struct path_set *paths);
struct report_codec view_codec(struct view *v);

struct service_revert {
        char service[SERVICE_NAME_MAX + 1];
        struct report_revert revert;
        bool stands;
};
/* The reverts that the runners of all services report. Asks the daemon; NULL if that fails. */
GArray *view_reverts(struct view *v);
/* Visits the report of each service on each present node. It reads nothing in the tree, so the
 * digests of changes mean nothing. */
void view_all_reports(const struct cli *cli,
                      void (*visit)(void *ctx, const char *service, const struct node_report *n),
                      void *ctx);
struct position view_position_of(const json_t *status); /* of the daemon's */
/* Whether the node counts as behind only because this user cannot read its paths. */
bool view_cannot_tell(struct view *v, const struct node_report *n);
uint64_t view_patience_ms(const struct view *v); /* outlasts a membership change */
uint64_t view_asked(const struct view *v);      /* the highest request of `wait`; asks the daemon */
json_t *view_ask_members(const struct view *v); /* as `members`, but as they are now */
const char *view_node_name(const struct view *v, uint64_t id); /* NULL: it is absent */
/* The report's paths that the tree lacks, which may be typos, in a form for display. */
GPtrArray *view_missing_paths(const struct view *v, const struct report *report);

const char *member_value(const json_t *member); /* from `node get NODE KEY`; NULL: not set */
/* The names of the services that any present node has, sorted; `members` is from `node get`. */
GPtrArray *report_names(const json_t *members);
