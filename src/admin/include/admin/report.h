/* report.h: status, metrics and usage as text, for the control socket and the virtual files.
 *
 * Any thread may call. Reports only read their sources, which are borrowed. The caller frees the
 * returned strings. */
#pragma once

#include "admin/cluster.h"
#include "admin/conflict_alarm.h"
#include "admin/scrubber.h"
#include "admin/service_metrics.h"
#include "admin/settings.h"
#include "admin/slow.h"
#include "admin/write_rate.h"
#include "engine/conflicts.h"
#include "inotify/herald.h"

struct report_sources {
        const struct cluster *cluster;
        const struct options *options; /* only for options that are fixed at startup */
        struct mount_settings *settings;
        struct shared_state *state;
        struct fs *fs;
        const struct metrics *metrics;
        struct conflicts *conflicts;
        struct conflict_alarm *alarm;
        struct scrubber *scrubber;
        struct slow *slow;
        struct write_rate *write_rate;
        struct nodekeys *nodekeys;
        struct service_metrics *services;
        /* Fills buf, which starts as "", if the tree's corosync.conf is not in force. */
        void (*conf_fault)(void *ctx, char *buf, size_t size);
        void *conf_fault_ctx;
        /* These start after the control socket; each slot holds NULL until then. */
        _Atomic(struct fuse_edge *) *edge;
        _Atomic(struct herald *) *herald;
        uint64_t started_ms; /* monotonic clock */
        bool looks;          /* the store is read-only by request, not because it failed */
};

/* Whether the mount takes all changes, at least after a wait. */
bool report_writable(const struct report_sources *src);
/* JSON. With `public`, omits paths that not every user can list. */
char *report_status(const struct report_sources *src, bool public);
char *report_metrics(const struct report_sources *src); /* Prometheus text format */
char *report_usage(struct shared_state *shared);        /* JSON, per user */
/* Appends the content of .coterie/NAME to e. Returns -ENOENT if no report has that name. */
errint_t report_virtual(const struct report_sources *src, const char *name, struct enc *e);
