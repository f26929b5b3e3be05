/* history_private.h: what the history's files share.
 * The subfolders include each other in one direction: read, record, repair, prune, and then this
 * folder. Only history_open.c includes them from here.
 * Lock order: home_lock, the store's lock, history.lock. */
#pragma once

#include "base/hold.h"
#include "grant_starts.h"
#include "history_holds.h"
#include "history_messages.h"
#include "history_pruned_paths.h"
#include "history_rows.h"
#include "history_skew.h"
#include "history_store.h"

#include "core/moved_paths.h"
#include "store/timeline.h"

#include <stdatomic.h>

#define TEMP_LOOKBACK 256u /* versions of other paths that may lie within a replace */

/* An old content that no checkpoint has written yet. Once its operation has ended, home_lock
 * protects it. */
struct pending_content {
        struct history_place place;
        uint8_t *data;           /* the stored form, while it is not in extents */
        struct blob *blob;       /* instead, until a checkpoint encodes it */
        bool written;            /* `place` is final */
        bool finished;           /* its operation has chosen its form */
        struct pending *earlier; /* in its batch, with a content of the same inode */
};

struct pending {
        struct history_mark at;
        uint64_t ino;
        struct pending_content *content; /* NULL: none */
        struct history_ref ref;          /* the checkpoint's own; id 0: in no entry */
        struct queue_key queue;          /* likewise */
        uint32_t size;                   /* of the path, and the encoded version after it */
        uint16_t what, path_len;
        bool continues;     /* a save */
        bool too_old;       /* for the limit of its path; the checkpoint's own */
        uint8_t fate;       /* enum thin_fate; likewise */
        bool borrows, held; /* see history_contents.h */
        /* Empty: it is excluded, and the version only carries a content. */
        char path[] COUNTED_BY(size);
};

/* The length of the encoded version. */
static inline size_t pending_len(const struct pending *p) {
        return p->size - p->path_len - 1;
}

static inline struct dec pending_encoded(const struct pending *p) {
        struct dec d;

        dec_init(&d, p->path + p->path_len + 1, pending_len(p));
        return d;
}
static inline struct history_version pending_version(const struct pending *p) {
        struct dec d = pending_encoded(p);

        return history_version_decode(&d);
}

/* The versions below a large renamed directory. They stay packed, and are made one at a time. */
struct pending_move {
        struct moved_paths *paths;
        struct history_version common;  /* the position and the author */
        char exclude[SETTING_TEXT_MAX]; /* the patterns at that position */
};

/* Versions in the order of their positions, and what happened before and after them. */
struct batch {
        uint64_t serial;
        bool reset;                /* all earlier versions are dropped */
        struct history_mark begin; /* of a reset */
        GPtrArray *versions;       /* struct pending */
        GHashTable *contents;      /* ino -> the last struct pending with a content */
        struct pending_move *move; /* of its last operation; NULL: none */
        GTree *messages;           /* as history_messages_new makes it; NULL: none */
        uint64_t memory, kept;
        uint64_t content_memory; /* a part of `memory` */
        int64_t lazy_memory;     /* by how much lazy operations have changed `memory` */
        /* Once it is closed: */
        struct history_mark end;
        char forget[HISTORY_FORGET_TEXT]; /* the request that closed it; else empty */
        bool has_gap;
        struct history_gap gap;
        GPtrArray *by_path; /* the checkpoint's own: `versions`, sorted */
};

/* The versions that a transaction prunes before their age. */
struct early_pruning {
        uint64_t by_size, by_count;
        uint64_t most; /* by size, of one user: */
        uint32_t uid;
};

/* The log reports each cause at intervals. This is what it has not counted yet. */
struct unlogged_pruning {
        struct early_pruning by_limits, by_full_disk;
        uint64_t size_due_ms, disk_due_ms, count_due_ms;
};

enum transaction_purpose { PURPOSE_CHECKPOINT, PURPOSE_MAINTENANCE, PURPOSE_FULL_DISK };

/* Parts that the subfolders own. */
struct announced;
struct history_scan;
struct saves;
struct survey;

struct history {
        struct history_config config;
        struct history_holds *holds;
        _Atomic enum store_maintenance maintenance; /* that the last transaction has left */
        _Atomic bool skews_changed;                 /* since they were stored */

        pthread_mutex_t lock;
        /* protected by lock: */
        struct settings settings;
        struct history_mark end;
        struct timestamp stamp; /* of the operation that is being recorded */
        uint64_t memory_before; /* of the open batch, before that operation */
        struct timeline *timeline;
        struct timeline *later_skews; /* until replay reaches them; NULL: none */
        struct skew_reports *skew_reports;
        struct grant_starts *grant_starts;
        GPtrArray *batches;              /* oldest first; the last one is open */
        struct enc version, temp_states; /* buffers, kept between operations */
        struct saves *saves;
        struct announced *announced;
        GHashTable *unneeded;  /* inodes with excluded names whose contents no version borrows */
        uint64_t patched[251]; /* by a hash of the inode: bytes since its last whole content */
        bool urgent;           /* a setting changed, or this node's clock was set */
        bool is_copied;        /* see history_move.h */
        bool fresh;            /* nothing was recorded or stored yet */
        /* Written by capture, then the checkpoint's: */
        GPtrArray *captured; /* the first of `batches` */
        struct settings captured_settings;
        struct timeline *captured_timeline;
        struct grant_starts *captured_grant_starts;

        /* protected by home_lock: */
        bool unowned;   /* the tables' extents are not marked as used */
        bool drops_all; /* see history_drop_all */
        bool has_tried; /* to put the captured batches */
        enum transaction_purpose purpose;
        GArray *freed;                            /* by the transaction: struct oplog_extent */
        uint64_t stored_after;                    /* versions, if it commits */
        enum store_maintenance maintenance_after; /* likewise */
        _Atomic uint64_t stored;
        uint64_t commits;
        struct early_pruning early;
        struct unlogged_pruning unlogged;
        struct timeline *stored_timeline; /* as in the tables; NULL: none */
        struct survey *survey;
        struct history_cache
                unpacked[HISTORY_PLACES + 1]; /* by readers, since the last transaction */
        struct pruned_paths pruned_paths;
        /* Damage; likewise: */
        struct history_scan *salvage; /* replaces the tables, which nothing may use until then */
        bool pages_damaged;           /* the tables must be abandoned, not dropped */
        bool abandons, abandoned;     /* the transaction does that; one has done it */
        bool at_fault;                /* the tables made the last history_put fail */
        uint64_t check_due_ms;        /* when a reader scans a small history again */
        bool met_damage;              /* a reader has, so the next one scans the tables */
};

/* history.c. Those that take the history need its lock. */
struct timestamp history_now(void);
void pending_content_free(struct pending_content *c);
void batch_free(void *batch);
struct batch *batch_add(struct history *h, uint64_t serial); /* as the open one */
struct batch *batch_current(const struct history *h);
struct batch *batch_close(struct history *h); /* returns it, and opens the next one */
void history_trim_unpacked(struct history *h, size_t bytes_max); /* under home_lock instead */
void history_reset(struct history *h); /* drops all versions up to h->end */
struct history_backlog history_backlog_locked(const struct history *h);
/* Adds what a batch says of the span, and drops gaps that are before it. */
void history_span_add(struct history_span *span, const struct batch *b);

/* history_clock.c. The first three need the history's lock. */
void history_observe_clock(struct history *h);
struct timestamp history_stamp(struct history *h, const struct store_record *r); /* once for each */
struct timestamp history_stamp_now(struct history *h);
void history_load_timeline(struct history *h,
                           const struct history_span *span);        /* NULL: no tables */
errint_t history_put_skews(struct history *h, struct position end); /* if they have changed */
/* Moves the beginning of the span past what is older than the age. `find` raises *pos to the last
 * version that a moment includes. */
typedef errint_t (*history_find_fn)(void *ctx, const struct history_moment *m,
                                    struct position *pos);
errint_t history_expire(const struct timeline *t, uint64_t age_s, history_find_fn find, void *ctx,
                        struct history_span *span);

/* What a path's row counts towards the size of the history, besides its versions. */
static inline uint64_t history_entry_bytes(const char *path) {
        return 40 + strlen(path);
}
