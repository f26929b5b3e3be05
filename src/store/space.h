/* space.h (private to store): what the store knows about a full disk, and what follows from that.
 * docs/internals/decisions/0044-full-disk.md has the reasons.
 *
 * struct space remembers events, which the functions below report to it. struct space_gauges is
 * what can be measured now. From these two, space_judge decides what may be written, pruned or
 * tried. store_space.c measures, and carries the verdict out.
 *
 * While checkpoints fail, the current half of the log is all the room there is:
 *
 *      | all writes         | deletions: an eighth | what has begun: a record | a record |
 *                           short                  spent                      full
 *
 * A deletion is refused before the log is full, because the engine stands still from there on, and
 * could not answer one that has begun. While checkpoints work, it is full where it would be short:
 * the running one may still fail, however long it takes, and the eighth must be there then.
 *
 * Pure. The store's `lock` guards struct space, except where a field says otherwise. */
#pragma once

#include "base/base.h"

#include <stdatomic.h>

/* Since the ballast went missing; zeros while it is held. */
struct shortage {
        uint64_t expected;     /* own_room, once what the filesystem was last given has appeared */
        bool log_was_short;    /* when it was given */
        uint64_t expected_min; /* what a checkpoint that succeeds leaves of `expected` */
        /* In bytes of used pages; the room beyond is for deletions. 0: not known yet. */
        _Atomic uint64_t database_max;
        bool crowded;          /* the last checkpoint went beyond it, and pruning did not help */
        uint64_t crowded_free; /* what the filesystem had free then */
        bool settling;         /* a checkpoint has ended, and its thread is still making room */
};

/* Begins as zeros. */
struct space {
        bool checkpoint_failed; /* for lack of room; the log goes on */
        uint64_t retry_used;    /* the next one is due when the log is this long */
        bool rescue_failed;     /* likewise, but the log cannot go on */
        uint64_t rescue_bytes;  /* the next rescue needs this much for contents; under home_lock */
        bool refused;           /* a reservation has failed since the last checkpoint */
        bool tight;             /* from then until the first write after a checkpoint */
        struct shortage shortage;
};

struct space_gauges {
        bool has_ballast;
        bool other_half_free;
        uint64_t log_used, half_size, record_max; /* in bytes; used: of the current half */
        uint64_t dirty_entries;                   /* that the next checkpoint has to write */

        /* These cost I/O. A caller may leave them out if it ignores the verdicts named. */
        uint64_t fs_free;  /* `admits`, `may_settle_again` */
        uint64_t headroom; /* what even the log needs where the filesystem copies on write: `admits`
                            */
        uint64_t own_room; /* its free bytes and the store's blocks: `may_prune` */
};

/* Each includes those before it. */
enum space_admission {
        ADMIT_NOTHING,
        ADMIT_BEGUN,     /* what only completes an earlier call, such as an unlock */
        ADMIT_DELETIONS, /* and other operations that help to make room */
        ADMIT_WRITES,
};

struct space_verdict {
        /* What may be written: */
        enum space_admission admits;
        bool log_is_short;
        bool log_is_full; /* nothing may be appended before a checkpoint */
        bool may_divert;  /* a content that fits in the log or a row may go to the content file */

        /* What may be pruned: old versions and free units, to give the filesystem room. */
        bool may_prune;
        bool may_settle_again; /* the database was crowded, but room has come back since */

        /* What may be tried: */
        bool checkpoints_work;  /* else nothing waits for one, and maintenance rests */
        bool may_checkpoint;    /* for the ordinary reasons */
        bool frees_extents;     /* a checkpoint is due if it would free any */
        bool stores_any_change; /* one is due if anything has changed */
        bool outgrows_room;     /* one is due, since a larger one might not fit */
};

struct space_verdict space_judge(const struct space *space, const struct space_gauges *gauges);

void space_write_begins(struct space *space);
void space_reservation_refused(struct space *space);
/* The first two have found no room. */
void space_checkpoint_failed(struct space *space, const struct space_gauges *gauges);
void space_rescue_failed(struct space *space, uint64_t content_bytes);
void space_failed_otherwise(struct space *space);
void space_checkpoint_succeeded(struct space *space);
/* A start has found both halves of the log in use, and no room for the ballast. */
void space_checkpoint_is_owed(struct space *space);
void space_ballast_made(struct space *space);
