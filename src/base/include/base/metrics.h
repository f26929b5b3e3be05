/* metrics.h: counters and histograms of one instance (a daemon, a simulated node). Adding is one relaxed atomic, two for a histogram; no
 * lock on hot paths. The lists are tables. The names are those of `coterie status --json` and, with the prefix coterie_, of the
 * Prometheus metrics (docs/reference/metrics.md). Counters only grow; gauges are rendered by their owners. Any thread. */
#pragma once

#include "base/base.h"
#include <stdatomic.h>

#define METRICS_TABLE(X)                                                                                                                   \
        X(OPERATIONS, "operations", "operations applied")                                                                                  \
        X(OPERATIONS_REFUSED, "operations_refused", "operations that were applied with an error")                                                    \
        X(CONTENT_OPERATIONS, "content_operations", "operations that wrote file content")                                                  \
        X(FUSE_REQUESTS, "fuse_requests", "requests received from the kernel")                                                             \
        X(FUSE_WRITE_CALLS, "fuse_write_calls", "WRITE requests received")                                                                 \
        X(FUSE_WRITE_BYTES, "fuse_write_bytes", "bytes received by WRITE")                                                                 \
        X(FUSE_WRITE_MAX, "fuse_write_max", "largest WRITE received, bytes")                                                               \
        X(FUSE_GETXATTR, "fuse_getxattr", "GETXATTR requests received")                                                                    \
        X(FUSE_FORGETS, "fuse_forgets", "inodes forgotten by the kernel")                                                                  \
        X(OPENS_KEPT, "opens_kept", "opens that kept the kernel's cached pages or listing")                    \
        X(NEGATIVE_ENTRIES, "negative_entries", "negative lookups cached by the kernel")                                                                  \
        X(LOOKUPS, "lookups", "LOOKUP requests received")                                                                                  \
        X(GETATTRS, "getattrs", "GETATTR and STATX requests received")                                                                     \
        X(OPENS, "opens", "OPEN requests received")                                                                                        \
        X(READS, "reads", "READ requests received")                                                                                        \
        X(READ_BYTES, "read_bytes", "bytes returned by READ")                                                                              \
        X(READDIRS, "readdirs", "READDIR and READDIRPLUS requests received")                                                               \
        X(FLUSHES, "fuse_flushes", "FLUSH requests received")                                                                              \
        X(INVALIDATIONS, "invalidations", "notifications sent to the kernel")                                                              \
        X(EPOCHS, "invalidation_epochs", "resets of the kernel's whole name cache; always 0")                                              \
        X(LOOKUP_PAUSES, "lookup_pauses", "times that path walks through a directory waited for its names to be invalidated")              \
        X(NOTIFY_EVENTS, "notify_events", "changes from other nodes reported to inotify watchers")                               \
        X(NOTIFY_INSTEAD, "notify_instead", "changes reported with a substitute event because the name was in use")                            \
        X(NOTIFY_COALESCED, "notify_coalesced", "changes from other nodes merged into a later event")                         \
        X(NOTIFY_DROPPED, "notify_dropped", "changes from other nodes that were not reported")                                                   \
        X(NOTIFY_RESYNCS, "notify_resyncs", "times that all watchers were told to rescan")                             \
        X(NOTIFY_SCANS, "notify_scans", "scans for processes that watch files")                                                            \
        X(NOTIFY_CALLERS, "notify_callers", "starts of the herald process")                                                                \
        X(LOG_RECORDS, "log_records", "records appended to the operation log")                                                             \
        X(LOG_BYTES, "log_bytes", "bytes written to the operation log, padding included")                                                  \
        X(LOG_FLUSHES, "log_flushes", "flushes of the operation log")                                                                      \
        X(CONTENT_BYTES, "content_bytes", "bytes written to the content file")                                                             \
        X(CONTENT_FLUSHES, "content_flushes", "flushes of the content file")                                                               \
        X(HOME_BYTES, "home_bytes", "bytes written by SQLite to the database, in whole 4 KiB pages")                                        \
        X(HOME_FLUSHES, "home_flushes", "flushes by SQLite")                                                                               \
        X(BARRIERS, "barriers", "barriers completed")                                                                                           \
        X(CHECKPOINTS, "checkpoints", "checkpoints completed")                                                                                  \
        X(REFRESHES, "refreshes", "refreshes of the pmxcfs profile's config.db without a checkpoint")                                      \
        X(STORE_ERRORS, "store_errors", "failed I/O calls on the database files")                                                                 \
        X(HISTORY_PRUNED_BY_SIZE, "history_pruned_by_size", "versions pruned early for history_bytes_max or a full disk")                  \
        X(HISTORY_PRUNED_BY_COUNT, "history_pruned_by_count", "versions pruned early for history_versions_max")                            \
        X(MESSAGES_SENT, "messages_sent", "messages handed to the transport")                                                              \
        X(MESSAGES_DELIVERED, "messages_delivered", "messages delivered by the transport")                                                 \
        X(DATAGRAMS_SENT, "datagrams_sent", "packets sent from direct_port")                                                               \
        X(DATAGRAMS_RECEIVED, "datagrams_received", "authentic packets received on direct_port")                                           \
        X(DATAGRAMS_DROPPED, "datagrams_dropped", "other packets received on direct_port")                                                 \
        X(VIEW_CHANGES, "view_changes", "membership changes")                                                                                     \
        X(STALLS, "stalls", "times that the ring made no progress for stall_timeout")                                                      \
        X(CONFLICTS, "conflicts", "operations kept as conflict records")                                                                   \
        X(FEED_EVENTS, "feed_events", "events recorded for the change feed")                                                               \
        X(FEED_GAPS, "feed_gaps", "gaps reported to readers of the change feed")

enum metric {
#define X(id, name, help) METRIC_##id,
        METRICS_TABLE(X)
#undef X
                METRIC_COUNT
};
#define METRIC_KINDS 32u

/* How long things took: X(ID, "family", "label", "value of the label", "help of the family"). Bucket i counts what took at most 2^i
 * microseconds and more than the one before, the last one what took longer than the last bound. */
#define HISTOGRAM_BUCKETS 26u /* 1 us to 16.8 s, and more */
#define HISTOGRAM_TABLE(X)                                                                                                                 \
        X(FLUSH_LOG, "flush_seconds", "of", "log", "time to flush log records and their content to disk")               \
        X(FLUSH_BARRIER, "flush_seconds", "of", "barrier", "")                                                                             \
        X(CHECKPOINT, "checkpoint_seconds", "", "", "time to checkpoint the log into the database")                              \
        X(VIEW_CHANGE, "view_change_seconds", "", "", "time from a membership change until the node is writable again")                                         \
        X(REPLICATION_ORDER, "replication_seconds", "part", "order", "time per replication phase of an operation")                    \
        X(REPLICATION_APPLY, "replication_seconds", "part", "apply", "")                                                                   \
        X(REPLICATION_DISK, "replication_seconds", "part", "disk", "")                                                                     \
        X(REPLICATION_INVALIDATE, "replication_seconds", "part", "invalidate", "")                                                         \
        X(REPLICATION_ACKNOWLEDGE, "replication_seconds", "part", "acknowledge", "")

enum histogram_id {
#define X(id, family, label, value, help) HISTOGRAM_##id,
        HISTOGRAM_TABLE(X)
#undef X
                HISTOGRAM_COUNT
};

/* Kinds of requests of the kernel: X(ID, "value of the label"). */
#define REQUEST_TABLE(X)                                                                                                                   \
        X(OTHER, "other")                                                                                                                  \
        X(LOOKUP, "lookup")                                                                                                                \
        X(FORGET, "forget")                                                                                                                \
        X(GETATTR, "getattr")                                                                                                              \
        X(SETATTR, "setattr")                                                                                                              \
        X(READLINK, "readlink")                                                                                                            \
        X(SYMLINK, "symlink")                                                                                                              \
        X(MKNOD, "mknod")                                                                                                                  \
        X(MKDIR, "mkdir")                                                                                                                  \
        X(UNLINK, "unlink")                                                                                                                \
        X(RMDIR, "rmdir")                                                                                                                  \
        X(RENAME, "rename")                                                                                                                \
        X(LINK, "link")                                                                                                                    \
        X(CREATE, "create")                                                                                                                \
        X(TMPFILE, "tmpfile")                                                                                                              \
        X(OPEN, "open")                                                                                                                    \
        X(READ, "read")                                                                                                                    \
        X(WRITE, "write")                                                                                                                  \
        X(FLUSH, "flush")                                                                                                                  \
        X(RELEASE, "release")                                                                                                              \
        X(FSYNC, "fsync")                                                                                                                  \
        X(FALLOCATE, "fallocate")                                                                                                          \
        X(LSEEK, "lseek")                                                                                                                  \
        X(OPENDIR, "opendir")                                                                                                              \
        X(READDIR, "readdir")                                                                                                              \
        X(RELEASEDIR, "releasedir")                                                                                                        \
        X(FSYNCDIR, "fsyncdir")                                                                                                            \
        X(GETXATTR, "getxattr")                                                                                                            \
        X(LISTXATTR, "listxattr")                                                                                                          \
        X(SETXATTR, "setxattr")                                                                                                            \
        X(REMOVEXATTR, "removexattr")                                                                                                      \
        X(LOCK, "lock")                                                                                                                    \
        X(LOCK_WAIT, "lock_wait")                                                                                                          \
        X(STATFS, "statfs")

enum request_kind {
#define X(id, name) REQUEST_##id,
        REQUEST_TABLE(X)
#undef X
                REQUEST_COUNT
};

#define METRIC_ERRNOS 134u /* Linux has none above 133 */

struct histogram {
        _Atomic uint64_t counts[HISTOGRAM_BUCKETS], sum_ns;
};
struct metrics {
        _Atomic uint64_t v[METRIC_COUNT];
        struct histogram histograms[HISTOGRAM_COUNT], requests[REQUEST_COUNT];
        _Atomic uint64_t errors[METRIC_ERRNOS]; /* answered to requests */
        /* What each kind of operation (core/op.h) took. Of the log: records without padding; of content: blocks of 4 KiB. */
        struct metrics_kind {
                _Atomic uint64_t records, log_bytes, content_bytes;
        } kinds[METRIC_KINDS];
};
static inline void metric_add(struct metrics *m, enum metric id, uint64_t n) {
        atomic_fetch_add_explicit(&m->v[id], n, memory_order_relaxed);
}
static inline void metric_max(struct metrics *m, enum metric id, uint64_t n) {
        uint64_t was = atomic_load_explicit(&m->v[id], memory_order_relaxed);
        while (n > was && !atomic_compare_exchange_weak_explicit(&m->v[id], &was, n, memory_order_relaxed, memory_order_relaxed))
                ;
}
static inline uint64_t metric_get(const struct metrics *m, enum metric id) {
        return atomic_load_explicit(&m->v[id], memory_order_relaxed);
}
static inline void metric_add_kind(struct metrics *m, unsigned kind, uint64_t log_bytes, uint64_t content_bytes) {
        atomic_fetch_add_explicit(&m->kinds[kind].records, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&m->kinds[kind].log_bytes, log_bytes, memory_order_relaxed);
        atomic_fetch_add_explicit(&m->kinds[kind].content_bytes, content_bytes, memory_order_relaxed);
}
/* Two additions: the number of all is the sum of the buckets. */
static inline void histogram_add(struct histogram *h, uint64_t ns) {
        uint64_t us = ns / 1000u + (ns % 1000u != 0);
        unsigned bucket = us <= 1 ? 0 : 64u - (unsigned)__builtin_clzll(us - 1);

        atomic_fetch_add_explicit(&h->counts[MIN_OF(bucket, HISTOGRAM_BUCKETS - 1)], 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&h->sum_ns, ns, memory_order_relaxed);
}
static inline void metric_error(struct metrics *m, int error /* positive or negative */) {
        unsigned e = (unsigned)(error < 0 ? -error : error);
        if (e > 0 && e < METRIC_ERRNOS)
                atomic_fetch_add_explicit(&m->errors[e], 1, memory_order_relaxed);
}
const char *metric_name(enum metric id);
const char *metric_help(enum metric id);
struct histogram_info {
        const char *family, *label, *value, *help; /* label "": has none; help: of the first one of a family */
};
const struct histogram_info *histogram_info(enum histogram_id id);
const char *request_kind_text(enum request_kind kind);
/* The bucket that holds the q-th part (0 < q <= 1) of what was counted, in microseconds; 0: nothing was. counts: HISTOGRAM_BUCKETS. */
uint64_t histogram_quantile_us(const uint64_t *counts, double q);
